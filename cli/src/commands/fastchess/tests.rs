use super::*;

const ENGINES: &str = "-engine cmd=./a -engine cmd=./b -each nodes=9";

/// Also checks that our own command takes the flags.
fn translated(line: &str) -> Result<String, String> {
    let Translation { command, flags, notes: _ } =
        translate::line(&shlex::split(line).unwrap_or_default(), false)?;
    Translated::try_parse_from(
        ["ringrift", command].into_iter().chain(flags.iter().map(String::as_str)),
    )
    .map_err(|error| error.to_string())?;
    Ok(format!("{command} {} ", flags.join(" ")))
}

#[test]
fn a_whole_test_is_translated() {
    let line = "-recover -repeat -games 2 -rounds 30000 -tournament gauntlet -site here -report penta=true -pgnout file=out.pgn \
        -srand 7 -resign movecount=3 score=600 -draw movenumber=34 movecount=8 score=20 -variant fischerandom -concurrency 8 \
        -openings file=uho.epd format=epd order=random plies=16 -engine name=new cmd=./dev dir=Engines/ 'option.Skill Level=3' \
        -engine cmd=./base dir=. -each proto=uci tc=10.00+0.10 timemargin=250 option.Hash=16 -sprt elo0=-1.75 elo1=0.25 alpha=0.05 beta=0.1";
    let expected = "gauntlet run --pgn out.pgn --seed 7 --resign movecount=3,score=600 --draw movenumber=34,movecount=8,score=20 \
        --variant fischerandom --parallelism 8 --openings uho.epd --openings-plies 16 --candidate new=env -C Engines/ ./dev@tc=10.00+0.10 \
        --option new:Skill Level=3 --option new:Hash=16 --baseline base=./base@tc=10.00+0.10 --option base:Hash=16 --time-margin 250 \
        --reply-timeout 60 --plies-max 2000 --pairs-max 30000 --elo0 -1.75 --elo1 0.25 --alpha 0.05 --beta 0.1 --model normalized ";
    assert_eq!(translated(line).unwrap(), expected);
}

#[test]
fn each_program_keeps_its_defaults() {
    for (flags, expected) in [
        ("", "--pairs 2 "),
        ("-rounds 200 -repeat", "--pairs 200 "),
        ("-rounds 200 -repeat -pgnout out.pgn", "--pairs 100 "),
        ("-games 256 -repeat", "--pairs 128 "),
        ("-games 256 -sprt elo0=0 elo1=5", "--model logistic "),
        ("-engine cmd=./c -tournament gauntlet", "--gauntlet "),
        (
            "stderr=a.log -wait 5 -pgnout file=a notation=uci match_line=^info nodes=true",
            "--pgn-nodes --pgn a ",
        ),
        ("-maxmoves 80", "--plies-max 160 "),
        ("-engine cmd=./a", "--contestant a-3=./a@nodes=9 "),
        ("--reply-timeout 5 -rounds 3", "--pairs 3 --reply-timeout 5 "),
    ] {
        let line = translated(&format!("{ENGINES} {flags}")).unwrap();
        assert!(line.contains(expected), "{flags}: {line}");
    }
}

#[test]
fn a_flag_that_cannot_be_honoured_is_refused_by_name() {
    for (flags, named) in [
        ("-tb /syzygy", "-tb /syzygy is"),
        ("-noswap", "-noswap is"),
        ("-repeat 4", "-repeat 4 is"),
        ("ponder", "ponder is"),
        ("st=0.1", "movetime=100 and nodes=9"),
        ("-games 3", "-games"),
        ("-variant atomic", "atomic"),
        ("conf=Fish", "conf=Fish: engines.json"),
        ("-sprt elo0=0 elo1=5 model=bayesian", "model=bayesian"),
        ("-engine cmd=./c -sprt elo0=0 elo1=5", "-tournament gauntlet"),
    ] {
        let refusal = translated(&format!("{ENGINES} {flags}")).unwrap_err();
        assert!(refusal.contains(named), "{flags}: {refusal}");
    }
}

#[test]
fn an_engine_comes_from_the_configuration_of_cute_chess() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let engines = r#"[{"name": "My Fish", "command": "./fish -q", "protocol": "uci", "stderrFile": "", "workingDirectory": "/e",
        "variants": ["standard"], "options": [{"name": "Clear Hash", "type": "button"}, {"name": "Hash", "default": 16, "value": 64},
        {"name": "Book", "default": "", "value": ""}]}]"#;
    std::fs::write(&file, engines).unwrap();
    let words = configuration::expand(&["conf=My Fish".to_owned()], file.path()).unwrap();
    let line = translated(&format!("{ENGINES} -engine {}", engine::quoted(&words))).unwrap();
    assert!(
        line.contains("My Fish=env -C /e ./fish -q@nodes=9 --option My Fish:Hash=64 --reply"),
        "{line}"
    );
}
