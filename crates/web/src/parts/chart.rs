//! Charts: lines and labels at places from 0 to 1. A page, an SVG file and a PNG file all draw the same ones.

use std::fmt::Write as _;

use crate::figures::{count, percent, signed};

/// The units of paths in a page, which stretches them to its width.
pub(crate) const STRETCHED: [u16; 2] = [1_000, 1_000];
/// An axis has at most so many steps.
const STEPS_MAX: f64 = 6.0;

/// From the left, and from the top.
pub(crate) type Place = [f64; 2];

/// A chart with its axes.
#[derive(Debug)]
pub struct Chart {
    /// A word that names it among the charts of a run.
    pub name: String,
    pub(crate) title: String,
    pub(crate) remark: String,
    /// The sentence that a screen reader says.
    pub(crate) finding: String,
    pub(crate) traces: Vec<Trace>,
    pub(crate) labels: Vec<Label>,
    /// The values at both ends of each axis.
    pub(crate) ends: [[f64; 2]; 2],
}

/// The words that identify a chart and its lower axis.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Captions<'a> {
    /// Becomes [`Chart::name`].
    pub(crate) name: &'a str,
    pub(crate) title: &'a str,
    /// The unit of the lower axis.
    pub(crate) unit: &'a str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pen {
    Area,
    Grid,
    Zero,
    Change,
    Bound,
    Whisker,
    Data,
    SmallDots,
    Dots,
    Faults,
}

impl Pen {
    pub(crate) const ALL: [Self; 10] = [
        Self::Area,
        Self::Grid,
        Self::Zero,
        Self::Change,
        Self::Bound,
        Self::Whisker,
        Self::Data,
        Self::SmallDots,
        Self::Dots,
        Self::Faults,
    ];

    /// Its class in the style sheet; and its colour and width in a file, which has only the light theme.
    pub(crate) const fn look(self) -> (&'static str, u32, f64) {
        match self {
            Self::Area => ("area", 0xd5_e4_f4, 0.0),
            Self::Grid => ("grid", 0xd9_de_e4, 1.0),
            Self::Zero => ("zero", 0x7d_87_93, 1.0),
            Self::Change => ("change", 0xb0_7d_12, 1.0),
            Self::Bound => ("bound", 0x15_19_1e, 1.0),
            Self::Whisker => ("whisk", 0x7d_87_93, 1.0),
            Self::Data => ("data", 0x12_57_a0, 2.0),
            Self::SmallDots => ("minor", 0x7d_87_93, 4.0),
            Self::Dots => ("dots", 0x12_57_a0, 8.0),
            Self::Faults => ("faults", 0xb3_20_1a, 8.0),
        }
    }

    pub(crate) const fn class(self) -> &'static str {
        self.look().0
    }

    pub(crate) fn style(self) -> String {
        let (_, colour, width) = self.look();
        if self == Self::Area {
            format!("fill: #{colour:06x}")
        } else {
            format!("stroke: #{colour:06x}; stroke-width: {width}")
        }
    }
}

/// All lines of one pen. A line of one place is a dot.
#[derive(Debug)]
pub(crate) struct Trace {
    pub(crate) pen: Pen,
    pub(crate) lines: Vec<Vec<Place>>,
}

impl Trace {
    pub(crate) fn path(&self, size: &[u16]) -> String {
        let mut path = String::new();
        for line in &self.lines {
            for (at, [left, top]) in line.iter().enumerate() {
                let before = if at == 0 { 'M' } else { ' ' };
                // Writing to a String cannot fail.
                let _ = write!(
                    path,
                    "{before}{:.0} {:.0}",
                    left * f64::from(size[0]),
                    top * f64::from(size[1])
                );
            }
            path.push_str(if line.len() == 1 { "h.1" } else { "" });
        }
        path
    }
}

#[derive(Debug)]
pub(crate) struct Label {
    pub(crate) place: Place,
    /// In pixels.
    pub(crate) shift: [i16; 2],
    /// `end` or `mid` for its alignment, and `say` if it stands out.
    pub(crate) class: &'static str,
    pub(crate) text: String,
}

impl Label {
    pub(crate) fn left(&self) -> String {
        percent(self.place[0])
    }

    pub(crate) fn top(&self) -> String {
        percent(self.place[1])
    }
}

/// Round values between two ends, at least `finest` apart.
fn ticks([low, high]: [f64; 2], finest: f64) -> impl Iterator<Item = f64> {
    let least = ((high - low) / STEPS_MAX).max(finest);
    let power = 10_f64.powf(least.log10().floor());
    let step = [1.0, 2.0, 5.0]
        .into_iter()
        .map(|it| it * power)
        .find(|it| *it >= least)
        .unwrap_or(10.0 * power);
    (0..=8)
        .map(move |at| ((low / step).ceil() + f64::from(at)) * step)
        .take_while(move |it| *it <= high)
}

/// A tick without the rounding error of its step: `0.3`, `−2e-7`.
fn fraction(tick: f64) -> String {
    let size: f64 = format!("{:.6e}", tick.abs()).parse().unwrap_or_default();
    let sign = if tick < 0.0 { "−" } else { "" };
    let is_short = size == 0.0 || (1e-3..1e6).contains(&size);
    if is_short { format!("{sign}{size}") } else { format!("{sign}{size:e}") }
}

#[expect(clippy::cast_possible_truncation, reason = "it counts pairs or generations")]
fn counts(ends: [f64; 2]) -> impl Iterator<Item = (f64, String)> {
    ticks(ends, 1.0).map(|tick| (tick, count(tick as u64)))
}

fn fractions(ends: [f64; 2]) -> impl Iterator<Item = (f64, String)> {
    ticks(ends, 0.0).map(|tick| (tick, fraction(tick)))
}

impl Chart {
    pub(crate) fn new(
        captions: Captions<'_>,
        remark: String,
        finding: String,
        ends: [[f64; 2]; 2],
    ) -> Self {
        let levels = ticks(ends[1], 1.0).map(|tick| (tick, signed(tick, 0)));
        Self::with_ticks(captions, remark, finding, ends, counts(ends[0]), levels)
    }

    /// The same for values of any magnitude.
    pub(crate) fn of_fractions(
        captions: Captions<'_>,
        remark: String,
        finding: String,
        ends: [[f64; 2]; 2],
    ) -> Self {
        Self::with_ticks(captions, remark, finding, ends, counts(ends[0]), fractions(ends[1]))
    }

    /// The same with any magnitude on the lower axis too.
    pub(crate) fn of_amounts(
        captions: Captions<'_>,
        remark: String,
        finding: String,
        ends: [[f64; 2]; 2],
    ) -> Self {
        Self::with_ticks(captions, remark, finding, ends, fractions(ends[0]), fractions(ends[1]))
    }

    fn with_ticks(
        captions: Captions<'_>,
        remark: String,
        finding: String,
        ends: [[f64; 2]; 2],
        marks: impl Iterator<Item = (f64, String)>,
        levels: impl Iterator<Item = (f64, String)>,
    ) -> Self {
        let name = captions.name.to_owned();
        let title = captions.title.to_owned();
        let mut chart =
            Self { name, title, remark, finding, traces: Vec::new(), labels: Vec::new(), ends };
        let [[first, last], [low, _]] = ends;
        for (value, text) in levels {
            chart.draw(
                if value == 0.0 { Pen::Zero } else { Pen::Grid },
                [[first, value], [last, value]],
            );
            chart.write([first, value], [-8, 4], "end", text);
        }
        for (value, text) in marks {
            chart.write([value, low], [0, 20], "mid", text);
        }
        chart.write([last, low], [0, 36], "end", captions.unit.to_owned());
        chart
    }

    /// A value beyond an axis stands at its end.
    fn place(&self, values: [f64; 2]) -> Place {
        let share = |axis: usize| {
            let [low, high] = self.ends[axis];
            ((values[axis] - low) / (high - low)).clamp(0.0, 1.0)
        };
        let left = share(0);
        let up = share(1);
        [left, 1.0 - up]
    }

    /// Adds a line through these values. Later pens cover earlier ones.
    pub(crate) fn draw(&mut self, pen: Pen, values: impl IntoIterator<Item = [f64; 2]>) {
        let line = values.into_iter().map(|it| self.place(it)).collect();
        match self.traces.binary_search_by_key(&pen, |trace| trace.pen) {
            Ok(at) => self.traces[at].lines.push(line),
            Err(at) => self.traces.insert(at, Trace { pen, lines: vec![line] }),
        }
    }

    pub(crate) fn write(
        &mut self,
        values: [f64; 2],
        shift: [i16; 2],
        class: &'static str,
        text: String,
    ) {
        self.labels.push(Label { place: self.place(values), shift, class, text });
    }

    /// A dot with its words, on the side that has room.
    pub(crate) fn point_out(&mut self, values: [f64; 2], text: String) {
        let [left, top] = self.place(values);
        let (class, across) = if left > 0.6 { ("say end", -10) } else { ("say", 10) };
        self.draw(Pen::Dots, [values]);
        self.write(values, [across, if top < 0.05 { 20 } else { -10 }], class, text);
    }
}
