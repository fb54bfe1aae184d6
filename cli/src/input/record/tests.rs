use super::*;

fn counted(text: &[u8]) -> Result<Vec<String>, String> {
    let mut tally = Tally::default();
    entries(Path::new("-"), text, &mut |entry| tally.add(entry))?;
    let (names, meetings) = tally.finish();
    let line = |it: ringrift_stats::rating::Meeting| {
        let [first, second] = it.players.map(|player| &names.all[player]);
        match it.results {
            Results::Games(counts) => format!("{first} v {second} {:?}", <[u32; 3]>::from(counts)),
            Results::Pairs(counts) => format!("{first} v {second} {:?}", <[u32; 5]>::from(counts)),
        }
    };
    Ok(meetings.into_iter().map(line).collect())
}

fn pgn(games: &[[&str; 4]]) -> String {
    let game = |[round, white, black, result]: &[&str; 4]| {
        format!(
            "[Round \"{round}\"]\r\n[White \"{white}\"]\n[Black \"{black}\"]\n[Result \"{result}\"]\n\n1. e4 {{\n[%clk 0:01]}} {result}\n\n"
        )
    };
    games.iter().map(game).collect()
}

#[test]
fn games_of_one_round_with_swapped_sides_are_a_pair_in_any_order() {
    let text = pgn(&[
        ["0.1", "a", "b", "1-0"],
        ["1", "b", "a", "1-0"],
        ["0.2", "b", "a", "0-1"],
        ["2", "a", "b", "0-1"],
        ["1", "a", "b", "1/2-1/2"],
        ["2", "b", "a", "*"],
        ["?", "b", "a \\\"x\\\"", "1-0"],
    ]);
    let all = counted(format!("\u{feff}{text}").as_bytes()).unwrap();
    assert_eq!(all, ["a v b [0, 1, 0, 0, 1]", "a v b [1, 0, 0]", "b v a \"x\" [0, 0, 1]"]);
}

#[test]
fn games_without_moves_tags_in_one_line_and_names_in_latin_1_are_read() {
    let text = b"[White \"L\xe9ko\"]\n[Black \"b\"]\n[Result \"1-0\"]\n[White \"L\xe9ko\"] [ Black \"b\" ][Result \"0-1\"] 1. e4";
    assert_eq!(counted(text).unwrap(), ["L\u{e9}ko v b [1, 0, 1]"]);
}

#[test]
fn games_without_known_players_or_results_are_skipped() {
    let games = pgn(&[
        ["?", "?", "b", "1-0"],
        ["?", "a", "b", "?"],
        ["?", "a", "b", "0-0"],
        ["?", "a", "b", "½-½"],
    ]);
    let text = format!("{{my match}}\n{games}1. e4 1-0\n[White \"a\"][Black \"b\"] 1. e4 0-1");
    assert_eq!(counted(text.as_bytes()).unwrap(), ["a v b [1, 1, 0]"]);
}

#[test]
fn rows_have_games_or_counts() {
    let csv = "first,second,score,losses,draws,wins,ll,ld,level,wd,ww,note\n1,b,0.5,,,,,,,,,x\n1,b,,0,0,3,,,,,,\nb,1,,,,,0,0,0,0,2,\n";
    assert_eq!(counted(csv.as_bytes()).unwrap(), ["1 v b [2, 0, 0, 0, 0]", "1 v b [0, 1, 3]"]);
    let json = "{\"first\":\"a\",\"second\":\"b\",\"score\":1}\n\n{\"first\":\"a\",\"second\":\"b\",\"score\":0.5}";
    assert_eq!(counted(json.as_bytes()).unwrap(), ["a v b [0, 1, 1]"]);
}

#[test]
fn games_are_read_as_a_spreadsheet_saves_them() {
    let text =
        b";;\r\nClub games;;\r\nFirst;Second;Score\r\nL\xe9ko;b;0,5\r\n;;\r\nL\xe9ko;b;1\r\n";
    assert_eq!(counted(text).unwrap(), ["L\u{e9}ko v b [0, 1, 1]"]);
}

#[test]
fn days_may_be_dates_and_names_may_have_no_break_spaces() {
    let text = "first,second,score,day\nnet 1,b,1,2026-01-02\nnet\u{a0}1,b,1,2026-01-03T10:00:00Z\nnet\u{202f}1,b,0,7";
    assert_eq!(counted(text.as_bytes()).unwrap(), ["net 1 v b [1, 0, 2]"]);
    let refused = counted(b"first,second,score,day\na,b,1,2026-02-30").unwrap_err();
    assert!(refused.contains("such as 2026-12-31"), "{refused}");
}

#[test]
fn unicode_forms_and_guards_of_a_name_are_one_player_and_cases_are_two() {
    let text = "first,second,score\nL\u{e9}ko,=b,1\nLe\u{301}ko,'=b,1\nl\u{e9}ko,=b,0";
    let expected = ["L\u{e9}ko v =b [0, 0, 2]", "l\u{e9}ko v =b [1, 0, 0]"];
    assert_eq!(counted(text.as_bytes()).unwrap(), expected);
}

#[test]
fn a_fault_is_named_with_its_line() {
    for (text, fault) in [
        ("", "it has no finished game"),
        ("[\n {\"first\": 1}]", "it is a JSON list"),
        (
            "first,second,wins,losses,draw\na,b,10,5,100",
            "line 2: give all of `losses`, `draws` and `wins`",
        ),
        ("first,second,score\na,b,1\na,b,2\n", "line 3: give `first` and `second`"),
        ("finish\na > a\n", "line 2: the finish \"a > a\" must name 2 to 256 different players"),
        ("finish\na > b\n", "line 2: this rating must know which player moved first"),
        ("finish\na > b > c\n", "line 2: this rating takes games of two players"),
    ] {
        let refused = counted(text.as_bytes()).unwrap_err();
        assert!(refused.starts_with(fault), "{refused}");
    }
}

#[test]
fn fuzzed_files_of_games_are_read_or_refused() {
    let samples = [
        pgn(&[["1", "a", "b", "1-0"], ["1", "b", "a", "0-1"]]),
        "first,second,score,losses,draws,wins\na,b,1,,,\nb,a,,7,0,1".into(),
        "{\"finish\":\"a>b\"}".into(),
    ];
    ringrift_support::fuzz::inputs(&samples, 2_000).for_each(|bytes| drop(counted(&bytes)));
}
