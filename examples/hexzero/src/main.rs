//! The commands of `hexzero`. Each prints one line of JSON, which becomes the result of its task.

use std::collections::BTreeMap;
use std::error::Error;
use std::io::{self, Write as _};
use std::process::ExitCode;
use std::str::FromStr;
use std::{env, fs};

use hexzero::net::Net;
use hexzero::pair::Runner;
use hexzero::play::{self, Shard};
use hexzero::train::{Checkpoint, examine};
use hexzero::{human, solve};

/// The newest positions of a window. `train` measures the loss on them before it learns.
const HOLDOUT_POSITIONS: usize = 4_096;
const USAGE: &str = "the commands are:
  hexzero init  --seed S --out FILE
  hexzero play  --model FILE --seed S --games N --out FILE
  hexzero train --model FILE --window LIST --samples N --out FILE
  hexzero solve --model FILE --positions N --seed S
  hexzero human --model FILE
  hexzero pair
LIST is a file with the path of one shard a line. The environment variable RINGRIFT_SEED stands for a missing --seed, and so on.";

type Outcome<T> = Result<T, Box<dyn Error>>;

fn main() -> ExitCode {
    let mut words = env::args().skip(1);
    let command = words.next().unwrap_or_default();
    let Err(error) = run(&command, &Flags::new(words)) else { return ExitCode::SUCCESS };
    let _nobody_reads = writeln!(io::stderr(), "hexzero {command}: {error}");
    ExitCode::FAILURE
}

fn run(command: &str, flags: &Flags) -> Outcome<()> {
    if let Some(unknown) = flags
        .0
        .keys()
        .find(|name| !USAGE.split(' ').any(|word| word == *name && word.starts_with("--")))
    {
        return Err(format!("{unknown:?} is not a known flag; {USAGE}").into());
    }
    let result = match command {
        "init" => {
            flags.write(&Checkpoint::random(flags.number("--seed")?).to_bytes())?;
            r#"{"steps":0}"#.to_owned()
        }
        "play" => {
            let shard = play::play(
                &net(&flags.one("--model")?)?,
                flags.number("--seed")?,
                flags.number("--games")?,
            );
            flags.write(&shard.to_bytes())?;
            let games = shard.lengths().count();
            let positions = shard.samples.len();
            let first_wins = shard.lengths().filter(|length| length % 2 == 1).count();
            format!(r#"{{"games":{games},"positions":{positions},"first_wins":{first_wins}}}"#)
        }
        "train" => train(flags)?,
        "solve" => {
            let net = net(&flags.one("--model")?)?;
            let questions = solve::questions(flags.number("--positions")?, flags.number("--seed")?);
            let [alone, searched] = solve::right_answers(&net, &questions);
            let positions = questions.len();
            format!(
                r#"{{"positions":{positions},"right_without_search":{alone},"right_with_search":{searched}}}"#
            )
        }
        "human" => {
            return Ok(human::play(
                &net(&flags.one("--model")?)?,
                io::stdin().lock(),
                io::stdout(),
            )?);
        }
        "pair" => return serve_pairs(),
        _ => return Err(USAGE.into()),
    };
    Ok(writeln!(io::stdout(), "{result}")?)
}

/// The file of a net has its optimiser too, so training goes on as if it had never stopped.
fn train(flags: &Flags) -> Outcome<String> {
    let mut state = read(&flags.one("--model")?, Checkpoint::from_bytes)?;
    let list = flags.one("--window")?;
    let mut samples = Vec::new();
    for file in read(&list, |bytes| String::from_utf8(bytes.to_vec()).ok())?.lines() {
        samples.extend(read(file, Shard::from_bytes)?.samples);
    }
    if samples.is_empty() {
        return Err("the replay buffer has no positions".into());
    }
    let (holdout, _) =
        examine(&state.weights, &samples[samples.len().saturating_sub(HOLDOUT_POSITIONS)..]);
    let total = |[moves, value]: [f32; 2]| moves + value;
    let loss = total(state.train(&samples, flags.number("--samples")?));
    let holdout = total(holdout);
    flags.write(&state.to_bytes())?;
    Ok(format!(r#"{{"steps":{},"loss":{loss:.6},"holdout_loss":{holdout:.6}}}"#, state.steps))
}

fn serve_pairs() -> Outcome<()> {
    let mut runner = Runner::new(net);
    for line in io::stdin().lines() {
        let reply = runner
            .reply(&line?)
            .ok_or("an input line is not a task: see docs/reference/runner-contracts.md")?;
        writeln!(io::stdout(), "{reply}")?;
    }
    Ok(())
}

fn net(file: &str) -> Result<Net, String> {
    Ok(Net::new(&read(file, Checkpoint::from_bytes)?.weights))
}

fn read<T>(file: &str, from_bytes: fn(&[u8]) -> Option<T>) -> Result<T, String> {
    let bytes = fs::read(file).map_err(|error| format!("cannot read {file}: {error}"))?;
    from_bytes(&bytes).ok_or_else(|| format!("{file} is damaged, or a file of another kind"))
}

/// The word after each flag.
struct Flags(BTreeMap<String, String>);

impl Flags {
    fn new(mut words: impl Iterator<Item = String>) -> Self {
        Self(
            std::iter::from_fn(|| Some((words.next()?, words.next().unwrap_or_default())))
                .collect(),
        )
    }

    /// The value of a flag, or that of the variable by which a Training gives it.
    #[expect(clippy::disallowed_methods, reason = "the variables are the contract with a Training")]
    fn one(&self, name: &str) -> Outcome<String> {
        let variable = || env::var(name.replace("--", "RINGRIFT_").to_uppercase()).ok();
        Ok(self
            .0
            .get(name)
            .cloned()
            .or_else(variable)
            .ok_or_else(|| format!("{name} is missing; {USAGE}"))?)
    }

    fn number<T: FromStr<Err: Error>>(&self, name: &str) -> Outcome<T> {
        let word = self.one(name)?;
        Ok(word.parse().map_err(|error| format!("{name} {word}: {error}"))?)
    }

    /// Writes the file of `--out`. It gets its name when it is whole, since the task may be killed.
    fn write(&self, bytes: &[u8]) -> Outcome<()> {
        let file = self.one("--out")?;
        let part = format!("{file}.{}.part", std::process::id());
        let written = fs::write(&part, bytes).and_then(|()| fs::rename(&part, &file));
        Ok(written.map_err(|error| format!("cannot write {file}: {error}"))?)
    }
}
