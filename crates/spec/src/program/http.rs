//! The HTTP form of a program's directory.

use crate::check::SpecError;
use crate::data::BlobId;
use crate::parsers::Parsers;
use crate::program::workspace::Workspace;

/// `prefix` is the path of the fields. `upload` must be a digest, since only clients can read a path.
pub(crate) fn workspace(
    parsers: Parsers,
    prefix: &str,
    cwd: Option<String>,
    upload: Option<String>,
    setup: Option<String>,
    output: Vec<String>,
) -> Result<Workspace, SpecError> {
    let upload = upload.map(BlobId::try_from).transpose().map_err(|problem| {
        let problem = format!("{problem}; use `ringrift data put --snapshot DIR`");
        SpecError::new(format!("{prefix}upload"), problem)
    })?;
    let workspace = Workspace { cwd, upload, setup, output };
    // The patterns are bounded before they are compiled.
    workspace.check(prefix)?;
    (parsers.patterns)(&workspace.output).map_err(|problem| {
        SpecError::new(format!("{prefix}output"), format!("is not valid: {problem}"))
    })?;
    Ok(workspace)
}
