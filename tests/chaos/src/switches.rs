//! Switches the cluster through the phases while the load runs.

use std::time::Duration;

use ringrift_client::Client;
use ringrift_wire::mode::{ClusterModes, ModeRequest};

use crate::clock;
use crate::failure::Failure;

/// From phase 1 to phase 5 and back.
const ROUND: [u8; 8] = [2, 3, 4, 5, 4, 3, 2, 1];
const CALL_LIMIT: Duration = Duration::from_secs(3);
/// Faults may leave the cluster without a leader for long, but no longer than this.
const SWITCH_LIMIT: Duration = Duration::from_secs(300);
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Time for which the cluster stays in a phase when there is no fault.
const CALM_STAY: Duration = Duration::from_secs(1);

/// Goes to phase 1 at once, and then through one round, without faults.
pub(crate) async fn calm_round(addresses: &[String]) -> Result<(), Failure> {
    for phase in std::iter::once(1).chain(ROUND) {
        tokio::time::sleep(CALM_STAY).await;
        switch(addresses, phase).await?;
    }
    tokio::time::sleep(CALM_STAY).await;
    Ok(())
}

/// Spreads the rounds over `length`. Faults may delay them beyond it.
pub(crate) async fn rounds(
    addresses: &[String],
    rounds: u32,
    length: Duration,
) -> Result<(), Failure> {
    let phases: Vec<u8> = (0..rounds).flat_map(|_| ROUND).collect();
    let begun = clock::now();
    let steps = phases.len() as f64;
    for (step, phase) in phases.into_iter().enumerate() {
        let due = begun + length.mul_f64(step as f64 / steps);
        tokio::time::sleep(due.saturating_sub(clock::now())).await;
        switch(addresses, phase).await?;
    }
    Ok(())
}

/// Returns when the replicas that reply have switched.
async fn switch(addresses: &[String], phase: u8) -> Result<(), Failure> {
    let request = ModeRequest { phase: Some(phase), ..ModeRequest::default() };
    let mut last = "no reply".to_owned();
    let switched = tokio::time::timeout(SWITCH_LIMIT, async {
        for address in addresses.iter().cycle() {
            let reply = match Client::new(std::slice::from_ref(address), None, CALL_LIMIT) {
                Ok(client) => client.put::<_, ClusterModes>("/cluster/mode", &request).await,
                Err(error) => Err(error),
            };
            match reply {
                Ok(modes) if modes.has_switched() => return,
                other => last = format!("{other:?}"),
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    });
    let late = switched.await.is_err();
    if late {
        return Err(Failure::Agents(format!(
            "no switch to phase {phase} in {SWITCH_LIMIT:?}: {last}"
        )));
    }
    Ok(())
}
