//! The page of a pool of ratings: who is strongest, and by how much.

use ringrift_wire::elo::{EloFit, EloLead, EloLine, EloPool, EloTable};

use crate::figures::{amount, chance, count, or_dash, percent, signed};
use crate::frame::{Page, Section};
use crate::parts::table::{Cell, CellPlot, Table};
use crate::parts::{Fact, Field, Form, Link, Part};

/// Players of one page.
pub const PLAYERS_SHOWN: usize = 50;
/// Groups without a common game that are shown. `ringrift elo` prints all.
const GROUPS_MAX: usize = 3;
/// The pools with the newest games get a tab.
const TABS_MAX: usize = 12;
/// From this chance on, a lead is called clear.
const CLEAR: f64 = 0.95;
/// Results that are less likely than this contradict their ratings.
const CYCLE_P_MAX: f64 = 0.001;

/// The page without any pool.
#[must_use]
pub fn empty() -> Page {
    let command =
        "ringrift tournament run --contestant a=own@nodes=2000 --contestant b=own@nodes=500";
    Page::new(
        Section::Ratings,
        "Nobody is rated yet",
        "Each tournament that ends adds its games to a pool.",
    )
    .with(Part::command("This plays a first one:", command))
}

fn largest_first(table: &EloTable) -> Vec<&EloFit> {
    let mut groups = Vec::from_iter(&table.groups);
    groups.sort_by_key(|it| std::cmp::Reverse(it.ratings.len()));
    groups
}

/// The players that a page compares until its reader names others. A name is empty if the page has no such line.
#[must_use]
pub fn first_two(table: &EloTable) -> [String; 2] {
    let lines = largest_first(table).first().map_or(&[][..], |it| &it.ratings);
    [0, 1].map(|at| lines.get(at).map(|it| it.name.clone()).unwrap_or_default())
}

/// Two players that a page compares.
#[derive(Debug)]
pub struct Comparison {
    /// Their names.
    pub players: [String; 2],
    /// The lead of the first, or the reason why there is none.
    pub lead: Result<EloLead, String>,
}

/// `table` has the players of one of the `pools`, from the place `offset` on.
#[must_use]
pub fn page(table: &EloTable, pools: &[EloPool], offset: usize, compared: Comparison) -> Page {
    let pool = &table.pool;
    let groups = largest_first(table);
    let (answer, lead) = match groups.first().map(|it| it.ratings.as_slice()) {
        Some([EloLine { name, above_next: Some(above), .. }, next, ..]) if offset == 0 => (
            if *above >= CLEAR {
                format!("{name} is first, ahead of {}", next.name)
            } else {
                format!("{name} is first, but not significantly")
            },
            format!(
                "The probability that it is stronger than {}, the next one, is {}.",
                next.name,
                chance(*above)
            ),
        ),
        _ => (format!("The players from place {} on", offset.saturating_add(1)), String::new()),
    };
    let link = |text: &str, pool: &str, offset: usize| {
        Link::new(text, format!("/ui/ratings?pool={pool}&offset={offset}"))
    };
    let mut pools = Vec::from_iter(pools);
    pools.sort_by(|one, other| other.updated_at.total_cmp(&one.updated_at));
    let tabs = pools
        .iter()
        .take(TABS_MAX)
        .map(|it| link(&it.pool, &it.pool, 0).current_if(it.pool == pool.pool));
    let remark =
        if groups.len() > 1 { "no game links these players to those of another table" } else { "" };
    let mut main: Vec<Part> = groups
        .iter()
        .take(GROUPS_MAX)
        .flat_map(|it| players(it, offset).under("Players", remark))
        .collect();
    main.push(Part::Note(
        "Lines show the 95 % confidence interval; 0 is the average of the table.".to_owned(),
    ));
    let has_more =
        groups.iter().filter_map(|it| it.ratings.last()).any(|it| it.above_next.is_some());
    let before = (offset > 0)
        .then(|| link("Stronger players", &pool.pool, offset.saturating_sub(PLAYERS_SHOWN)));
    main.push(Part::Buttons(
        before
            .into_iter()
            .chain(has_more.then(|| link("Weaker players", &pool.pool, offset + PLAYERS_SHOWN)))
            .collect(),
    ));
    let mut facts = vec![Fact::new(
        "Fitted from",
        amount(pool.games, "game"),
        format!("of {}; {}", amount(pool.players as u64, "player"), pool.conditions),
    )];
    facts.extend(groups.first().into_iter().flat_map(|it| doubts(it)));
    Page::new(Section::Ratings, answer, lead)
        .with((pools.len() > 1).then(|| Part::Tabs("Which pool", tabs.collect())))
        .split(
            main,
            comparison(compared, &pool.pool, offset)
                .chain([Part::heading("Pool", &pool.pool), Part::Facts(facts)])
                .collect(),
        )
}

fn comparison(
    Comparison { players: [player, over], lead }: Comparison,
    pool: &str,
    offset: usize,
) -> impl Iterator<Item = Part> {
    let fact = |EloLead { elo, error, above, is_open }| {
        let more =
            format!("{player} is stronger than {over} with a probability of {}", chance(above));
        let known = Fact::new("Lead", format!("{} ± {error:.0} Elo", signed(elo, 0)), more);
        let open = Fact::new(
            "Lead",
            "Not known",
            "one-sided results link the two, and they fit any large lead",
        );
        Part::Facts(vec![if is_open { open } else { known }])
    };
    let reply =
        (!player.is_empty() && !over.is_empty()).then(|| lead.map_or_else(Part::Text, fact));
    let fields = vec![
        Field::hidden("pool", pool.to_owned()),
        Field::hidden("offset", offset.to_string()),
        Field { label: "Player", kind: "text", name: "player", value: player },
        Field { label: "Other player", kind: "text", name: "over", value: over },
    ];
    let form = Form { method: "get", to: "/ui/ratings".to_owned(), fields, button: "Compare" };
    let note = "The probability is valid for two players chosen in advance. Among ten equal players, the first often appears significantly stronger than the last.";
    [Part::heading("Compare two", ""), Part::Form(form)]
        .into_iter()
        .chain(reply)
        .chain([Part::Note(note.to_owned())])
}

fn players(fit: &EloFit, offset: usize) -> Table {
    let ends = fit.ratings.iter().flat_map(|it| [it.elo - it.error, it.elo + it.error]);
    let [low, high] =
        ends.fold([f64::MAX, f64::MIN], |[low, high], end| [low.min(end), high.max(end)]);
    let place = |elo: f64| percent((elo - low) / (high - low));
    let row = |(at, EloLine { name, elo, error, games, above_next, .. }): (usize, &EloLine)| {
        [
            Cell::of(name),
            Cell::of((offset + at + 1).to_string()),
            Cell::of(format!("{} ± {error:.0}", signed(*elo, 0))),
            Cell::plot(Some(CellPlot::Range(place(elo - error), place(*elo), place(elo + error)))),
            Cell::of(count(*games)),
            Cell::of(or_dash(above_next.map(chance))),
        ]
    };
    let columns = [
        ("Player", ""),
        ("Place", "n m"),
        ("Elo", "n"),
        ("Interval", "plot m"),
        ("Games", "n m"),
        ("Stronger than the next", "n"),
    ];
    Table::new(columns, fit.ratings.iter().enumerate().map(row))
}

fn doubts(fit: &EloFit) -> Vec<Fact> {
    let check = fit.transitivity.iter().map(|it| {
        let (word, more) = match &it.surprise {
            [winner, loser] if it.p < CYCLE_P_MAX => {
                ("No", format!("{winner} does far better against {loser} than the ratings allow"))
            }
            _ => ("As far as we see", format!("the games do not contradict it (p = {:.3})", it.p)),
        };
        Fact::new("Is one rating per player enough?", word, more)
    });
    let sweep = fit.sweeps.first().map(|[winner, loser]| {
        Fact::new(
            "Are all distances known?",
            "No",
            format!("{winner} won every game against {loser}, so its lead may be far larger"),
        )
    });
    check.chain(sweep).collect()
}
