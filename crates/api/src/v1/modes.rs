//! The modes of the cluster: showing them, planning a switch, and switching.

use axum::Json;
use axum::extract::State;
use ringrift_cluster::membership::Mode;
use ringrift_core::command::Command;
use ringrift_core::machine::Machine;
use ringrift_core::mode::{ConsensusMode, MembershipMode, ModeChange, ModeState, Protocol};
use ringrift_net::gossip::State as MemberState;
use ringrift_node::cluster::modes::ask_all;
use ringrift_node::requests::Requests;
use ringrift_node::requests::convert::mode as convert;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::mode::{AgentModes, ClusterModes, ModePlan, ModeRequest};
use ringrift_wire::problem::Problem;

use super::swim;
use crate::AppState;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

/// The modes of the agent that is asked.
#[utoipa::path(
    get, path = "/cluster/mode/own", operation_id = "own_mode", tag = "cluster",
    responses((status = 200, body = AgentModes))
)]
pub(crate) async fn own(State(app): State<AppState>) -> Json<AgentModes> {
    let requests = &app.requests;
    let state = requests.mode();
    let running = requests.gossip.profile().mode;
    let protocol = requests.consensus.as_ref().map(|consensus| consensus.protocol());
    let wanted = state.protocol();
    let has_switched = protocol
        .as_ref()
        .is_none_or(|it| it.calls == wanted && it.files == wanted && it.epoch == state.epoch)
        && state.membership().is_none_or(|it| running == it.into() || running == Mode::BehindNat);
    Json(AgentModes {
        node_id: requests.node_id.to_string(),
        cluster: convert::logged(state),
        wish: convert::wish(requests.wish),
        membership: swim::mode(running),
        calls: protocol.as_ref().map(|it| convert::protocol(it.calls)),
        files: protocol.as_ref().map(|it| convert::protocol(it.files)),
        has_switched,
        problem: protocol.and_then(|it| it.problem),
    })
}

/// The modes of the cluster, and how far each voter and learner has switched.
#[utoipa::path(
    get, path = "/cluster/mode", operation_id = "cluster_mode", tag = "cluster",
    responses((status = 200, body = ClusterModes), (status = "default", body = Problem))
)]
pub(crate) async fn show(State(app): State<AppState>) -> Answer<ClusterModes> {
    let state = app.requests.view(Machine::mode).await?;
    let status = app.requests.replica()?.status();
    let mut members = [status.voters, status.learners].concat();
    members.sort_by(|one, other| one.node_id.cmp(&other.node_id));
    let replies = ask_all(&app.port.peers, &members).await;
    let silent = members.iter().zip(&replies).filter(|(_, reply)| reply.is_none());
    Ok(Json(ClusterModes {
        cluster: convert::logged(state),
        silent: silent.map(|(member, _)| member.node_id.to_string()).collect(),
        replicas: replies.into_iter().flatten().collect(),
        differing: differing(&app).await,
    }))
}

/// The modes as this agent runs them. In an emergency they are ahead of those in the log.
pub(crate) fn running(requests: &Requests) -> ModeState {
    let mut state = requests.mode();
    state.modes.membership = match requests.gossip.profile().mode {
        Mode::Swim => MembershipMode::Swim,
        Mode::Hybrid => MembershipMode::Hybrid,
        Mode::Http => MembershipMode::Http,
        Mode::BehindNat => state.modes.membership,
    };
    if requests.consensus.as_ref().is_some_and(|it| it.protocol().calls == Protocol::Bully) {
        state.is_fallback = state.modes.consensus != ConsensusMode::Bully;
        if state.modes.consensus == ConsensusMode::Raft {
            state.modes.consensus = ConsensusMode::Bully;
        }
    }
    state
}

/// The living agents whose facts say that their settings ask for other modes.
pub(crate) async fn differing(app: &AppState) -> Vec<String> {
    let modes = convert::modes(app.requests.mode().modes);
    let facts = app.port.facts.known().await;
    let members = app.requests.gossip.members().into_iter();
    let alive =
        members.filter(|it| it.state != MemberState::Failed).map(|it| it.node_id.to_string());
    alive.filter(|name| facts.get(name).is_some_and(|it| it.wish.differs_from(&modes))).collect()
}

/// Says what a switch would do, and checks the ports that it needs. It changes nothing.
#[utoipa::path(
    get, path = "/cluster/mode/plan", operation_id = "plan_mode", tag = "cluster",
    params(ModeRequest),
    responses((status = 200, body = ModePlan), (status = "default", body = Problem))
)]
pub(crate) async fn plan(
    State(app): State<AppState>,
    UrlQuery(request): UrlQuery<ModeRequest>,
) -> Answer<ModePlan> {
    let change = ModeChange::Set(convert::requested(&request)?);
    let from = app.requests.view(Machine::mode).await?;
    let to = from.after(change);
    let unreadable = app.requests.check_format(&[Command::ChangeMode(change)]).err();
    Ok(Json(ModePlan {
        from: convert::modes(from.modes),
        to: convert::modes(to.modes),
        steps: steps(from, to).into_iter().map(str::to_owned).collect(),
        obstacle: match unreadable {
            Some(text) => Some(text),
            None => app.requests.replica()?.closed_port(from.protocol(), to.protocol()).await,
        },
    }))
}

/// Switches the cluster. The reply comes when the log has the switch; `GET /cluster/mode` shows how the agents follow.
#[utoipa::path(
    put, path = "/cluster/mode", operation_id = "set_mode", tag = "cluster",
    request_body = ModeRequest,
    responses((status = 200, body = ClusterModes), (status = "default", body = Problem))
)]
pub(crate) async fn set(
    State(app): State<AppState>,
    JsonBody(request): JsonBody<ModeRequest>,
) -> Answer<ClusterModes> {
    let change = ModeChange::Set(convert::requested(&request)?);
    let from = app.requests.view(Machine::mode).await?;
    if let Some(obstacle) =
        app.requests.replica()?.closed_port(from.protocol(), from.after(change).protocol()).await
    {
        return Err(Failure::conflict(format!("the modes are unchanged: {obstacle}")));
    }
    app.requests.commit(Command::ChangeMode(change)).await?;
    show(State(app)).await
}

fn steps(from: ModeState, to: ModeState) -> Vec<&'static str> {
    if from.epoch == to.epoch {
        return Vec::new();
    }
    let mut steps = vec![
        "The leader records the switch and raises the epoch. Claims, locks and fencing tokens stay.",
    ];
    match (from.protocol(), to.protocol()) {
        (Protocol::Raft, Protocol::Bully) => steps.extend([
            "The voters call each other on the HTTP port, and elect by priority.",
            "Each replica writes a snapshot and moves its log into SQLite. Writes wait meanwhile.",
        ]),
        (Protocol::Bully, Protocol::Raft) => steps.extend([
            "The voters call each other on the Raft port, and elect by Raft.",
            "Each replica writes a snapshot and moves its log out of SQLite. Writes wait meanwhile.",
        ]),
        (Protocol::Raft, Protocol::Raft) | (Protocol::Bully, Protocol::Bully) => {}
    }
    if from.membership() != to.membership() {
        steps.push(match to.modes.membership {
            MembershipMode::Http => "All agents send heartbeats, and close the UDP port of SWIM.",
            MembershipMode::Hybrid => "All agents run SWIM by UDP, and send heartbeats too.",
            MembershipMode::Swim => {
                "All agents run SWIM by UDP, and send heartbeats only where it fails."
            }
        });
    }
    steps
}
