//! `ringrift-agent probe --watch`: prints the load of the GPUs each second, until nobody reads it.

use std::io::{self, Write as _};
use std::path::Path;
use std::time::Duration;

use super::{amd, nvidia};

const PERIOD: Duration = Duration::from_secs(1);

/// Returns only with an error.
pub(super) fn watch() -> io::Error {
    let root = Path::new("/");
    // As for a probe, the cards of NVIDIA go first.
    if amd::find(root).is_none() || nvidia::find().absence.is_none() {
        return nvidia::watch();
    }
    let devices = amd::devices(root);
    loop {
        let line = serde_json::to_string(&amd::loads(&devices)).map_err(io::Error::other);
        if let Err(error) = line.and_then(|line| writeln!(io::stdout(), "{line}")) {
            return error;
        }
        std::thread::sleep(PERIOD);
    }
}
