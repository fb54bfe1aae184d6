//! A chart as a file of its own: SVG, or PNG for programs that show no SVG.

use askama::Template;
use noto_sans_mono_bitmap::{FontWeight, RasterHeight, get_raster, get_raster_width};

use crate::parts::chart::{Chart, Label, Pen, Place, Trace};

/// The size of a picture, the upper left corner of its plot, and the size of that.
const PICTURE: [u16; 2] = [900, 400];
const CORNER: [u16; 2] = [64, 48];
const AREA: [u16; 2] = [800, 300];
/// Pixels of a PNG for each unit. Its letters are as large as those of the SVG then.
const SCALE: u16 = 2;
/// A dash of a bound with the gap behind it, and the dash alone, in pixels.
const DASH: [usize; 2] = [18, 10];
/// Pixels from the top of a letter to the line that it stands on.
const BASELINE: f64 = 18.0;

#[derive(Template)]
#[template(path = "plot.svg")]
struct SvgFile<'a> {
    chart: &'a Chart,
}

impl Chart {
    /// The chart as an SVG file.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn svg(&self) -> askama::Result<String> {
        SvgFile { chart: self }.render()
    }

    /// The chart as a PNG file.
    ///
    /// # Errors
    /// When it cannot be encoded.
    pub fn png(&self) -> Result<Vec<u8>, png::EncodingError> {
        let [width, height] = PICTURE.map(|it| it * SCALE);
        let mut canvas = Canvas(vec![vec![[u8::MAX; 3]; width.into()]; height.into()]);
        self.traces.iter().for_each(|trace| canvas.draw(trace));
        let title = Label {
            place: [0.0; 2],
            shift: [0, -28],
            class: "say",
            text: format!("{}: {}", self.title, self.remark),
        };
        self.labels.iter().chain([&title]).for_each(|label| canvas.write(label));
        let mut bytes = Vec::new();
        let mut encoder = png::Encoder::new(&mut bytes, width.into(), height.into());
        encoder.set_color(png::ColorType::Rgb);
        let mut writer = encoder.write_header()?;
        writer.write_image_data(canvas.0.concat().as_flattened())?;
        writer.finish()?;
        Ok(bytes)
    }
}

/// Rows of pixels.
struct Canvas(Vec<Vec<[u8; 3]>>);

fn in_pixels(place: Place) -> [f64; 2] {
    [0, 1].map(|axis| {
        (f64::from(CORNER[axis]) + place[axis] * f64::from(AREA[axis])) * f64::from(SCALE)
    })
}

#[expect(clippy::cast_possible_truncation, reason = "a place outside of the canvas is left out")]
fn pixel(place: f64) -> usize {
    place as usize
}

impl Canvas {
    /// Covers a part of a pixel with a colour.
    fn cover(&mut self, [left, top]: [usize; 2], colour: u32, part: f64) {
        let Some(old) = self.0.get_mut(top).and_then(|row| row.get_mut(left)) else { return };
        for (old, new) in old.iter_mut().zip(&colour.to_be_bytes()[1..]) {
            let mixed =
                f64::from(*old) + part.clamp(0.0, 1.0) * (f64::from(*new) - f64::from(*old));
            *old = u8::try_from(pixel(mixed + 0.5)).unwrap_or(u8::MAX);
        }
    }

    fn draw(&mut self, Trace { pen, lines }: &Trace) {
        for line in lines {
            let line: Vec<[f64; 2]> = line.iter().copied().map(in_pixels).collect();
            match (pen, line.as_slice()) {
                (Pen::Area, _) => self.fill(&line, pen.look().1),
                (_, [dot]) => self.stroke(*pen, *dot, *dot),
                (_, _) => line.windows(2).for_each(|ends| self.stroke(*pen, ends[0], ends[1])),
            }
        }
    }

    /// Each pixel is covered by its distance from the line.
    fn stroke(&mut self, pen: Pen, from: [f64; 2], to: [f64; 2]) {
        let (_, colour, width) = pen.look();
        let reach = width * f64::from(SCALE) / 2.0 + 0.5;
        let way = [to[0] - from[0], to[1] - from[1]];
        let near = |axis: usize| {
            pixel(from[axis].min(to[axis]) - reach)..=pixel(from[axis].max(to[axis]) + reach)
        };
        for left in near(0).filter(|left| pen != Pen::Bound || left % DASH[0] < DASH[1]) {
            for top in near(1) {
                let off = [left as f64 + 0.5 - from[0], top as f64 + 0.5 - from[1]];
                let along = (off[0] * way[0] + off[1] * way[1])
                    / (way[0] * way[0] + way[1] * way[1]).max(1e-9);
                let along = along.clamp(0.0, 1.0);
                let across = off[0] - along * way[0];
                let down = off[1] - along * way[1];
                self.cover([left, top], colour, reach - across.hypot(down));
            }
        }
    }

    /// Fills each row between its crossings with the outline.
    fn fill(&mut self, outline: &[[f64; 2]], colour: u32) {
        for top in 0..self.0.len() {
            let height = top as f64 + 0.5;
            let edges = outline.iter().zip(outline.iter().cycle().skip(1));
            let mut crossings: Vec<usize> = edges
                .filter(|(from, to)| (from[1] < height) != (to[1] < height))
                .map(|(from, to)| {
                    pixel(from[0] + (to[0] - from[0]) * (height - from[1]) / (to[1] - from[1]))
                })
                .collect();
            crossings.sort_unstable();
            for [from, to] in crossings.as_chunks().0 {
                (*from..*to).for_each(|left| self.cover([left, top], colour, 1.0));
            }
        }
    }

    fn write(&mut self, Label { place, shift, class, text }: &Label) {
        let weight = FontWeight::Regular;
        let size = RasterHeight::Size24;
        let text = text.replace('−', "-").replace('±', "+/-");
        let letters: Vec<_> = text
            .chars()
            .filter_map(|letter| get_raster(letter, weight, size).or(get_raster('?', weight, size)))
            .collect();
        let step = get_raster_width(weight, size);
        let before = if class.ends_with("end") {
            1.0
        } else if class.ends_with("mid") {
            0.5
        } else {
            0.0
        };
        let shifted =
            |axis: usize| in_pixels(*place)[axis] + f64::from(shift[axis]) * f64::from(SCALE);
        let left = pixel(shifted(0) - before * (step * letters.len()) as f64);
        let top = pixel(shifted(1) - BASELINE);
        let colour = if class.starts_with("say") { 0x15_19_1e } else { 0x56_60_6b };
        for (at, letter) in letters.iter().enumerate() {
            for (down, row) in letter.rows().enumerate() {
                for (across, ink) in row.iter().enumerate() {
                    self.cover(
                        [left + at * step + across, top + down],
                        colour,
                        f64::from(*ink) / 255.0,
                    );
                }
            }
        }
    }
}
