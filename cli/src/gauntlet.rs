//! `ringrift gauntlet run`: from the submission to the verdict.

use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::run::{GauntletSpec, Play, RunSpec, Stop, Submit, default_queue};
use ringrift_wire::work::Resources;

use crate::args::GauntletRun;
use crate::file::RunFile;
use crate::output::{self, Failure};
use crate::{contestant, crosstable, games, submit, wait, watch};

pub(crate) async fn run(
    client: &Client,
    args: GauntletRun,
    json: bool,
) -> Result<ExitCode, Failure> {
    let file = args.file.as_deref().map(RunFile::read).transpose()?;
    let (id, queue, given) = match file {
        Some(RunFile { run_id, queue, spec: RunSpec::Gauntlet(spec) }) => {
            (run_id, queue, Some(spec))
        }
        Some(_) => {
            let text = "the file has no gauntlet; submit other runs with `ringrift submit -f`";
            return Err(Failure::usage(text.to_owned()));
        }
        None => (None, None, None),
    };
    let run_id = args.run.run_id.clone().or(id).unwrap_or_else(|| submit::fresh_id("gauntlet"));
    let (detach, again, expect) = (args.run.detach, args.run.again, args.expect.clone());
    let queue = args.run.queue.clone().or(queue).unwrap_or_else(default_queue);
    let pgn = games::create(args.run.pgn.as_deref())?;
    let spec = spec(args, given, &run_id)?;
    let submit = Submit::new(run_id.clone(), queue, RunSpec::Gauntlet(spec));
    let submitted = submit::register(client, &submit, again).await?;
    if detach {
        if json {
            output::json(&submitted)?;
        } else {
            output::line(&format!("run {} {}", submitted.run_id, submitted.status));
        }
        return Ok(ExitCode::SUCCESS);
    }
    let status = watch::to_the_end(client, &run_id, json).await?;
    if json {
        output::json(&status)?;
    } else {
        crosstable::show(&status);
        games::tell_a_fault(client, &status).await;
    }
    if let Some(file) = pgn {
        games::save(client, &run_id, file).await?;
    }
    match &status.verdict {
        Some(verdict) => {
            Ok(wait::other_verdict(verdict, expect).unwrap_or_else(|| wait::exit_code(&status)))
        }
        None => Ok(output::fail(
            &format!("run {run_id} {} without a verdict: {}", status.phase, status.message),
            wait::EXIT_RUN_FAILED,
        )),
    }
}

fn spec(
    args: GauntletRun,
    given: Option<GauntletSpec>,
    run_id: &str,
) -> Result<GauntletSpec, Failure> {
    let mut spec = match (given, args.candidate) {
        (Some(spec), _) => spec,
        (None, Some(candidate)) => GauntletSpec {
            candidate,
            baselines: args.baselines,
            play: Play::default(),
            stop: Stop::default(),
            resources: Resources::default(),
        },
        (None, None) => {
            return Err(Failure::usage("give --file, or --candidate and --baseline".to_owned()));
        }
    };
    spec.play.cwd = match args.file {
        Some(_) => args.run.folder.over(spec.play.cwd.take())?,
        None => args.run.folder.of_typed()?,
    };
    let mut contestants: Vec<_> =
        std::iter::once(&mut spec.candidate).chain(&mut spec.baselines).collect();
    contestant::set_options(&args.run.options, &mut contestants)?;
    let milli = |elo: i32| {
        elo.checked_mul(1_000).ok_or_else(|| Failure::usage(format!("{elo} Elo is out of range")))
    };
    spec.resources = args.run.resources.over(spec.resources);
    spec.stop.pairs_max = args.pairs_max.unwrap_or(spec.stop.pairs_max);
    spec.stop.pairs_min = args.pairs_min.or(spec.stop.pairs_min);
    spec.stop.elo0_milli = args.elo0.map_or(Ok(spec.stop.elo0_milli), milli)?;
    spec.stop.elo1_milli = args.elo1.map_or(Ok(spec.stop.elo1_milli), milli)?;
    spec.stop.alpha_ppm = args.alpha.unwrap_or(spec.stop.alpha_ppm);
    args.run.play.put_into(&mut spec.play, run_id, spec.stop.pairs_max)?;
    spec.stop.baselines.extend(args.against);
    Ok(spec)
}
