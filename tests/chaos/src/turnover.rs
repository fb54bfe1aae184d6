//! Takes one voter after another away while the faults go on. The cluster must fill each seat by itself.

use std::time::Duration;

use ringrift_client::Client;
use ringrift_wire::status::{ClusterMembers, Part};
use ringrift_wire::tenancy::{Drain, Set};

use crate::agents::Agents;
use crate::clock;
use crate::failure::Failure;
use crate::network::namespace;

const CALL_LIMIT: Duration = Duration::from_secs(3);
/// Faults may delay a step until they end, but no longer than this beyond.
const STEP_LIMIT: Duration = Duration::from_secs(120);
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// Spreads the losses over `length`. Every other voter is told to leave, and the rest are killed.
pub(crate) async fn rounds(
    agents: &Agents,
    losses: u32,
    length: Duration,
    say: fn(&str),
) -> Result<(), Failure> {
    let begun = clock::now();
    let limit = length + STEP_LIMIT;
    for loss in 0..losses {
        tokio::time::sleep((begun + length * loss / losses).saturating_sub(clock::now())).await;
        let lost = tokio::time::timeout(limit, lose(agents, loss as usize, say)).await;
        lost.map_err(|_late| {
            Failure::Agents(format!("loss {loss} was not repaired in {limit:?}"))
        })??;
    }
    Ok(())
}

async fn lose(agents: &Agents, turn: usize, say: fn(&str)) -> Result<(), Failure> {
    let voters = full_voters(agents, None).await;
    let name = &voters[turn % voters.len()];
    let at = (0..agents.count()).find(|at| namespace(*at) == *name).unwrap_or(0);
    let path = format!("/nodes/{name}/drain");
    let leave = turn % 2 == 1;
    say(&format!("          voter {name} {}", if leave { "leaves" } else { "vanishes" }));
    if leave {
        let drain = Drain { reason: "turnover".to_owned(), deadline_seconds: None, leave };
        until(agents, async |client| client.put::<_, Set>(&path, &drain).await.ok()).await;
    }
    agents.agent(at).await.away = true;
    if !leave {
        agents.agent(at).await.kill().await;
    }
    let voters = full_voters(agents, Some(name)).await;
    say(&format!("          the voters are {}", voters.join(", ")));
    agents.agent(at).await.kill().await;
    until(agents, async |client| client.delete::<_, Set>(&path, &()).await.ok()).await;
    let mut agent = agents.agent(at).await;
    agent.away = false;
    agent.ensure_started()
}

/// Waits until the cluster has as many voters as it wants, and returns them.
async fn full_voters(agents: &Agents, without: Option<&String>) -> Vec<String> {
    until(agents, async |client| {
        let listed: ClusterMembers = client.get("/cluster/members").await.ok()?;
        let voters = listed.members.into_iter().filter(|it| it.part != Part::Learner);
        let voters: Vec<String> = voters.map(|it| it.node_id).collect();
        let is_full = voters.len() == listed.voters_wanted as usize;
        (is_full && without.is_none_or(|name| !voters.contains(name))).then_some(voters)
    })
    .await
}

/// Asks the agents in turn until one has the answer.
async fn until<T>(agents: &Agents, ask: impl AsyncFn(Client) -> Option<T>) -> T {
    loop {
        for address in agents.addresses() {
            if let Ok(client) = Client::new(&[address], None, CALL_LIMIT)
                && let Some(answer) = ask(client).await
            {
                return answer;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}
