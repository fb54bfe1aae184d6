//! The board of a game.

/// The largest board of Go that GTP can name.
const SIDE_MAX: usize = 25;

/// The class of a piece, its name for screen readers, and its sign.
type Piece = (&'static str, String, String);

#[derive(Debug)]
pub(crate) struct Board {
    pub(crate) class: &'static str,
    /// From the top, each with its number.
    pub(crate) rows: Vec<(usize, Vec<Option<Piece>>)>,
    pub(crate) files: Vec<char>,
}

impl Board {
    /// A position of chess, from its FEN.
    pub(crate) fn chess(fen: &str) -> Self {
        let piece = |letter: char| {
            let at = "KQRBNPkqrbnp".find(letter)?;
            let side = ["white", "black"][at / 6];
            let name = ["king", "queen", "rook", "bishop", "knight", "pawn"][at % 6];
            // The last character keeps the pawn from becoming an emoji.
            Some((
                "",
                format!("{side} {name}"),
                format!("{}\u{fe0e}", "♔♕♖♗♘♙♚♛♜♝♞♟".chars().nth(at)?),
            ))
        };
        let squares = |letter: char| vec![piece(letter); letter.to_digit(10).unwrap_or(1) as usize];
        let ranks = fen.split([' ', '/']).map(|rank| rank.chars().flat_map(squares).collect());
        Self {
            class: "chess",
            rows: (1..=8).rev().zip(ranks).collect(),
            files: ('a'..='h').collect(),
        }
    }

    /// The first moves of a game in which two sides place stones in turn, such as `c3`. Each stone has the number of its move,
    /// and stays when it is captured. `None` if the moves are of another kind.
    pub(crate) fn stones(moves: &[String], plies: usize) -> Option<Self> {
        // GTP writes capitals, and has no column I.
        let is_go =
            moves.iter().any(|it| it.starts_with(|letter: char| letter.is_ascii_uppercase()));
        let mut files: Vec<char> = if is_go {
            ('A'..='Z').filter(|it| *it != 'I').collect()
        } else {
            ('a'..='y').collect()
        };
        let place = |text: &String| {
            let file = files.iter().position(|file| text.starts_with(*file))?;
            let rank: usize =
                text.get(1..)?.parse().ok().filter(|rank| (1..=SIDE_MAX).contains(rank))?;
            Some([rank - 1, file])
        };
        let places: Vec<_> = moves.iter().map(place).collect();
        let side = places.iter().flatten().flatten().max()? + 1;
        if 2 * places.iter().flatten().count() < moves.len() {
            return None;
        }
        let mut rows: Vec<_> = (1..=side).map(|rank| (rank, vec![None; side])).collect();
        for (ply, place) in places.into_iter().enumerate().take(plies) {
            let Some([rank, file]) = place else { continue };
            let class = ["first", "second"][ply % 2];
            let number = ply + 1;
            rows[rank].1[file] =
                Some((class, format!("move {number}, of the {class} side"), number.to_string()));
        }
        rows.reverse();
        files.truncate(side);
        Some(Self { class: "stones", rows, files })
    }
}
