//! A contestant on the command line: `NAME=COMMAND@nodes=N`.

use ringrift_wire::pair::{Contestant, EngineOptions, Limit};

use super::command;
use crate::output::Failure;

/// Reads `NAME=COMMAND@nodes=N`, `@depth=N`, `@movetime=MS` or `@tc=TIME_CONTROL`.
pub(crate) fn parse(text: &str) -> Result<Contestant, String> {
    let form = || {
        format!(
            "{text:?} must be NAME=COMMAND@nodes=N, @depth=N, @movetime=MS or @tc=[MOVES/][MINUTES:]SECONDS[+INCREMENT]"
        )
    };
    let (rest, limit) = text.rsplit_once('@').ok_or_else(form)?;
    let (name, command) = rest.split_once('=').ok_or_else(form)?;
    let (unit, value) = limit.split_once('=').ok_or_else(form)?;
    let number =
        |value: &str| value.parse::<u64>().ok().filter(|number| *number > 0).ok_or_else(form);
    let limit = match unit {
        "nodes" => Limit::Nodes(number(value)?),
        "depth" => Limit::Depth(u32::try_from(number(value)?).ok().ok_or_else(form)?),
        "movetime" => Limit::MovetimeMs(number(value)?),
        "tc" => Limit::from_time_control(value).ok().ok_or_else(form)?,
        _ => return Err(form()),
    };
    let argv = command::split(command);
    if name.is_empty() || argv.is_empty() {
        return Err(form());
    }
    Ok(Contestant { name: name.to_owned(), argv, options: EngineOptions::default(), limit })
}

/// Gives each option, such as `new:Skill Level=10`, to the contestant that it names, or to all if it names none.
pub(crate) fn set_options(
    options: &[String],
    contestants: &mut [&mut Contestant],
) -> Result<(), Failure> {
    for text in options {
        if let Some((option, value)) = text.split_once('=').filter(|(name, _)| !name.contains(':'))
        {
            contestants
                .iter_mut()
                .for_each(|it| it.options.push(option.to_owned(), value.to_owned()));
            continue;
        }
        let named = contestants.iter_mut().filter_map(|contestant| {
            let option = text.strip_prefix(&contestant.name)?.strip_prefix(':')?;
            let (option, value) = option.split_once('=')?;
            Some((contestant, option, value))
        });
        // Names may have colons: with `a` and `a:b`, the option `a:b:Hash=16` belongs to `a:b`.
        let named = named.max_by_key(|(contestant, ..)| contestant.name.len());
        let Some((contestant, option, value)) = named else {
            let names: Vec<&str> = contestants.iter().map(|one| one.name.as_str()).collect();
            return Err(Failure::usage(format!(
                "--option {text:?} must be [CONTESTANT:]OPTION=VALUE, where the contestant is one of: {}",
                names.join(", ")
            )));
        };
        contestant.options.push(option.to_owned(), value.to_owned());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_limits_are_read() {
        let contestant = parse("sf=/usr/games/stockfish bench=1@nodes=1000");
        let expected = Contestant {
            name: "sf".to_owned(),
            argv: vec!["/usr/games/stockfish".to_owned(), "bench=1".to_owned()],
            options: EngineOptions::default(),
            limit: Limit::Nodes(1_000),
        };
        assert_eq!(contestant, Ok(expected));
        assert_eq!(parse("a=own@depth=3").map(|c| c.limit), Ok(Limit::Depth(3)));
        assert_eq!(parse("a=own@movetime=50").map(|c| c.limit), Ok(Limit::MovetimeMs(50)));
        let clock = |base_ms, increment_ms| Ok(Limit::Clock { base_ms, increment_ms, moves: 0 });
        assert_eq!(parse("a=own@tc=0+1").map(|c| c.limit), clock(0, 1_000));
        let periods = Limit::Clock { base_ms: 90_000, increment_ms: 600, moves: 40 };
        assert_eq!(parse("a=own@tc=40/1:30+0.6").map(|c| c.limit), Ok(periods));
        assert_eq!(parse("a=own@tc=10+0.1").map(|c| c.limit), clock(10_000, 100));
        assert_eq!(parse("a=own@tc=1.5").map(|c| c.limit), clock(1_500, 0));
    }

    #[test]
    fn an_option_goes_to_the_contestant_that_it_names() {
        let mut new = parse("new=own@depth=3").unwrap();
        let mut old = parse("new:2=own@depth=3").unwrap();
        let mut set = |text: &str| set_options(&[text.to_owned()], &mut [&mut new, &mut old]);
        assert!(set("new:Skill Level=10").is_ok() && set("new:UCI_Opponent=a=b").is_ok());
        let refused = set("od:Hash=16").unwrap_err().message;
        assert!(refused.ends_with("is one of: new, new:2"), "{refused}");
        assert!(set("new:Hash").is_err());
        assert!(set("Book=a:b").is_ok() && set("new:Book=c").is_ok());
        assert_eq!(Vec::from_iter(new.options.values()), ["10", "a=b", "a:b", "c"]);
        assert_eq!(Vec::from_iter(old.options.values()), ["a:b"]);
    }

    #[test]
    fn what_is_not_a_contestant_is_refused_with_the_form() {
        for bad in [
            "",
            "own",
            "a=own",
            "a=own@nodes",
            "a=own@nodes=0",
            "=own@nodes=1",
            "a=@nodes=1",
            "a=own@plies=3",
            "a=own@tc=0",
            "a=own@tc=-1+0",
            "a=own@tc=10+",
        ] {
            let error = parse(bad).unwrap_err();
            assert!(error.contains("must be NAME=COMMAND@nodes=N"), "{bad:?}: {error}");
        }
    }
}
