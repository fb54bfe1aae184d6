use rustix::io::Errno;

use super::*;

fn finished(ending: Ending, stdout: &str, stderr: &str) -> Finished {
    let captured = Captured::of(stdout, stderr);
    Finished { ending, is_gone: true, captured, _inherited: None }.checked()
}

#[test]
fn a_success_brings_its_object_or_the_end_of_its_output() {
    let exited = Ending::Exited { code: 0 };
    let object = finished(exited.clone(), "noise\n{\"elo\": 3}\n", "");
    assert_eq!(object.result().rounded(), json!({ "elo": 3 }));
    for text in ["plain", "[1]", "3", "{broken", ""] {
        let tail = finished(exited.clone(), text, "ignored").result().rounded();
        assert_eq!(tail, json!({ "exit_code": 0, "output_tail": text }));
    }
    let worst = finished(Ending::Exited { code: 0 }, &"\u{1}".repeat(limits::RESULT_BYTES_MAX), "");
    assert!(worst.result().rounded().to_string().len() <= limits::RESULT_BYTES_MAX);
}

#[test]
fn an_error_names_its_cause_and_ends_with_the_output() {
    let error = finished(Ending::Exited { code: 3 }, "out", "first\nlast\n").error();
    assert_eq!(error, "the program exited with code 3; first\nlast");
    assert_eq!(
        finished(Ending::Signalled { signal: 15 }, "", "").error(),
        "signal 15 ended the program"
    );
    let long = finished(Ending::Stopped, "", &"é".repeat(9_000)).error();
    assert!(long.len() <= limits::ERROR_BYTES_MAX && long.starts_with("the attempt was stopped; "));
    let cause = "x".repeat(9_000);
    assert!(
        finished(Ending::NotStarted { cause }, "", "").error().len() <= limits::ERROR_BYTES_MAX
    );
}

#[test]
fn a_full_disk_is_the_nodes_fault_and_a_missing_program_is_not() {
    let ending =
        |errno: Errno| Ending::not_begun("cannot start it".to_owned(), Some(errno.raw_os_error()));
    for used_up in [Errno::NOSPC, Errno::MFILE, Errno::AGAIN] {
        assert!(matches!(ending(used_up), Ending::NodeExhausted { .. }), "{used_up}");
    }
    assert!(matches!(ending(Errno::NOENT), Ending::NotStarted { .. }));
}

#[test]
fn a_text_is_rewritten_however_json_spells_it_and_numbers_stay() {
    let line = r#"{"loss": 0.125, "keys": ["\u003125"]}"#;
    let mut finished = finished(Ending::Exited { code: 0 }, line, "");
    finished.rewrite(&|text| text.replace("125", "?"));
    assert_eq!(finished.result().rounded(), json!({ "loss": 0.125, "keys": ["?"] }));
}

#[test]
fn an_overlong_line_that_does_not_begin_like_json_is_output() {
    for start in ["state {\"a\":", "{'a':", "{\"a\":1}\nstate "] {
        // The cut falls on each byte of the inner objects.
        for padding in 0..8 {
            let line =
                format!("{start}[{}{}]}}\n", "{\"b\":1},".repeat(9_000), "1".repeat(padding));
            let exited = Ending::Exited { code: 0 };
            assert_eq!(finished(exited.clone(), &line, "").ending, exited, "{start}");
        }
    }
}

#[test]
fn a_result_that_does_not_fit_is_never_dropped() {
    let printed = |text: &str| finished(Ending::Exited { code: 0 }, text, "");
    let of_length = |bytes: usize| format!("noise\n{{\"x\":\"{}\"}}\n", "y".repeat(bytes - 8));
    let most = limits::RESULT_BYTES_MAX;
    assert_eq!(printed(&of_length(most)).result().json().len(), most);
    let deep = format!("{{\"a\":{}{}}}", "[".repeat(200), "]".repeat(200));
    for text in [most + 1, most + 2, 3 * most].map(of_length) {
        assert!(matches!(printed(&text).ending, Ending::Oversized { .. }));
    }
    assert!(printed(&deep).error().contains("more than 100 levels"));
    assert!(printed(r#"{"file": "\udce9"}"#).error().contains("UTF-8"));
    for text in [&".".repeat(3 * most), "{'python': 1}"] {
        assert_eq!(printed(text).ending, Ending::Exited { code: 0 });
    }
}

#[test]
fn a_progress_bar_hides_neither_a_result_nor_an_error() {
    let bar: String =
        (0..1_000).flat_map(|step| ["\rstep ".to_owned(), step.to_string()]).collect();
    let done = finished(Ending::Exited { code: 0 }, &format!("{bar}\r{{\"loss\": 0.5}}\r\n"), "");
    assert_eq!(done.result().json(), r#"{"loss":0.5}"#);
    let failed = finished(Ending::Exited { code: 3 }, "", &format!("warning\r\n{bar}\r  \nboom"));
    assert_eq!(failed.error(), "the program exited with code 3; warning\nstep 999\nboom");
}
