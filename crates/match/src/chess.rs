//! A game of chess as the arbiter sees it: the moves so far, the side to move, and whether it is over.

use std::fmt;

use cozy_chess::util::{display_san_move, display_uci_move, parse_san_move, parse_uci_move};
use cozy_chess::{BitBoard, Board, Color, Move, Piece, Rank, Square};
use ringrift_wire::pair::Ending;
use ringrift_wire::rules::Variant;

mod fen;

/// Plies without a capture or a pawn move after which the game is drawn: fifty by each side.
const FIFTY_MOVES_PLIES: u8 = 100;
/// Number of times that a position must occur for a draw, including this time.
const REPETITIONS_DRAW: usize = 3;

/// A text that is no legal move in its position.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a legal move in {position}")]
pub struct NotLegal {
    /// The refused move.
    pub text: String,
    /// The position as FEN.
    pub position: String,
}

/// A text that is no position in which a game can begin.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a position in which a game can begin: {problem}")]
pub struct NoPosition {
    /// The refused position.
    pub text: String,
    /// The problem.
    pub problem: String,
}

impl NoPosition {
    fn of(text: &str, problem: String) -> Self {
        Self { text: text.chars().take(POSITION_TEXT_SHOWN).collect(), problem }
    }
}

/// The moves of a game, and the position that they lead to.
#[derive(Debug, Clone, Default)]
pub struct Game {
    board: Board,
    variant: Variant,
    /// Its start position as FEN; `None` for the usual one.
    start: Option<String>,
    /// The keys of the positions since the last move that cannot be taken back, the present one excluded: only
    /// these can repeat.
    repeatable: Vec<u64>,
    played: Vec<Played>,
}

/// One move in the notations that leave the runner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Played {
    /// As engines write it: `e1g1`, or in Chess960 `e1h1`.
    pub uci: String,
    /// As people write it: `O-O`.
    pub san: String,
    /// As engines write it under `UCI_Chess960`, in either variant: `e1h1`.
    pub uci_chess960: String,
    /// Its comment in PGN; empty for none.
    pub comment: String,
}

impl Game {
    /// A game from the usual position.
    #[must_use]
    pub fn new(variant: Variant) -> Self {
        let start = (variant == Variant::Chess960).then(|| fen::write(&Board::default(), variant));
        Self { variant, start, ..Self::default() }
    }

    /// [`Self::from_fen`] for standard chess.
    ///
    /// # Errors
    /// As there.
    pub fn from_position(text: &str) -> Result<Self, NoPosition> {
        Self::from_fen(text, Variant::Standard)
    }

    /// A game that begins in the position of a FEN or of a line of EPD, with its move counters.
    ///
    /// # Errors
    /// The text is no legal position of the variant, or the game is over there.
    pub fn from_fen(text: &str, variant: Variant) -> Result<Self, NoPosition> {
        let game = Self::in_position(text, variant)?;
        match game.ending() {
            None => Ok(game),
            Some(ending) => Err(NoPosition::of(text, format!("the game is over, by {ending:?}"))),
        }
    }

    /// The same, even if the game is over there.
    pub(crate) fn in_position(text: &str, variant: Variant) -> Result<Self, NoPosition> {
        let board = fen::read(text, variant).map_err(|problem| NoPosition::of(text, problem))?;
        Ok(Self { start: Some(fen::write(&board, variant)), board, variant, ..Self::default() })
    }

    /// The position to move in, as the first four fields of its FEN. Equal positions have equal texts.
    #[must_use]
    pub fn position(&self) -> String {
        let fen = self.fen();
        let mut fields: Vec<&str> = fen.split(' ').take(4).collect();
        if !can_capture_en_passant(&self.board) {
            fields[3] = "-";
        }
        fields.join(" ")
    }

    /// A hash that is equal for equal positions. An en passant square on which no pawn can capture does not make another one.
    #[must_use]
    pub fn key(&self) -> u64 {
        if can_capture_en_passant(&self.board) {
            self.board.hash()
        } else {
            self.board.hash_without_ep()
        }
    }

    /// The position to move in, as FEN with its counters.
    #[must_use]
    pub fn fen(&self) -> String {
        fen::write(&self.board, self.variant)
    }

    /// Its kind of chess.
    #[must_use]
    pub fn variant(&self) -> Variant {
        self.variant
    }

    /// The start position of the game as FEN; `None` for the usual one.
    #[must_use]
    pub fn start(&self) -> Option<&str> {
        self.start.as_deref()
    }

    /// The position to move in.
    #[must_use]
    pub fn board(&self) -> &Board {
        &self.board
    }

    /// The moves so far.
    #[must_use]
    pub fn played(&self) -> &[Played] {
        &self.played
    }

    /// Number of moves so far, by both sides together.
    #[must_use]
    pub fn plies(&self) -> usize {
        self.played.len()
    }

    /// The legal moves as UCI texts, sorted: an order that no library update can change.
    #[must_use]
    pub fn legal_moves(&self) -> Vec<String> {
        let mut moves = Vec::new();
        self.board.generate_moves(|of_piece| {
            moves.extend(of_piece.into_iter().map(|m| self.uci(m)));
            false
        });
        moves.sort_unstable();
        moves
    }

    /// Plays a move in UCI notation. Castling is the king's move, and in Chess960 its move onto the rook.
    ///
    /// # Errors
    /// The text is not exactly a legal move; the game is as it was.
    pub fn play(&mut self, text: &str) -> Result<(), NotLegal> {
        let legal = self.read_coordinates(text).filter(|it| self.uci(*it) == text);
        self.push(legal.ok_or_else(|| self.refusal(text))?);
        Ok(())
    }

    /// Plays a move in any common notation: `g1f3`, `Nf3`, `Ng1-f3!`, `0-0`, `e1h1`, `e8Q`.
    ///
    /// # Errors
    /// The text names no legal move, or several; the game is as it was.
    pub fn play_lenient(&mut self, text: &str) -> Result<(), NotLegal> {
        let bare = text.trim_end_matches(['+', '#', '!', '?']).trim_end_matches("e.p.");
        let mut bare = bare.replace(['-', 'x', ':', '='], "");
        let legal = match bare.as_str() {
            "OO" | "oo" | "00" if text.contains('-') => parse_san_move(&self.board, "O-O").ok(),
            "OOO" | "ooo" | "000" if text.contains('-') => {
                parse_san_move(&self.board, "O-O-O").ok()
            }
            _ => {
                // Only the piece of a promotion can be a letter at the end.
                let last = bare.pop();
                bare.extend(last.map(|letter| letter.to_ascii_uppercase()));
                let of_san = parse_san_move(&self.board, &bare).ok();
                of_san.or_else(|| self.read_coordinates(&bare.to_ascii_lowercase()))
            }
        };
        self.push(legal.ok_or_else(|| self.refusal(text))?);
        Ok(())
    }

    /// Sets the comment of the last move.
    pub fn annotate(&mut self, comment: String) {
        if let Some(last) = self.played.last_mut() {
            last.comment = comment;
        }
    }

    /// A legal move by its squares, with castling in either form.
    fn read_coordinates(&self, text: &str) -> Option<Move> {
        // The library ignores a tail.
        let plain = text.parse::<Move>().ok().filter(|it| it.to_string() == text)?;
        [plain, parse_uci_move(&self.board, text).ok()?]
            .into_iter()
            .find(|it| self.board.is_legal(*it))
    }

    fn refusal(&self, text: &str) -> NotLegal {
        // An engine may write a text of any length.
        NotLegal { text: text.chars().take(MOVE_TEXT_SHOWN).collect(), position: self.fen() }
    }

    fn uci(&self, legal: Move) -> String {
        match self.variant {
            Variant::Standard => uci(&self.board, legal),
            Variant::Chess960 => legal.to_string(),
        }
    }

    fn push(&mut self, legal: Move) {
        let san = display_san_move(&self.board, legal).to_string();
        self.played.push(Played {
            uci: self.uci(legal),
            san,
            uci_chess960: legal.to_string(),
            comment: String::new(),
        });
        let before = self.key();
        self.board.play_unchecked(legal);
        if self.board.halfmove_clock() == 0 {
            self.repeatable.clear();
        } else {
            self.repeatable.push(before);
        }
    }

    /// How the game has ended by the rules of chess, if it has.
    #[must_use]
    pub fn ending(&self) -> Option<Ending> {
        let can_move = self.board.generate_moves(|_| true);
        if !can_move {
            let mated = !self.board.checkers().is_empty();
            return Some(if mated { Ending::Checkmate } else { Ending::Stalemate });
        }
        if is_dead(&self.board) {
            return Some(Ending::InsufficientMaterial);
        }
        if self.board.halfmove_clock() >= FIFTY_MOVES_PLIES {
            return Some(Ending::FiftyMoves);
        }
        let key = self.key();
        let before = self.repeatable.iter().filter(|earlier| **earlier == key).count();
        (before + 1 >= REPETITIONS_DRAW).then_some(Ending::Repetition)
    }

    /// The side to move.
    #[must_use]
    pub fn side_to_move(&self) -> Color {
        self.board.side_to_move()
    }
}

/// Characters of a refused position that an error shows: the longest legal ones have some eighty.
const POSITION_TEXT_SHOWN: usize = 100;
/// Characters of a refused move that an error shows: the longest legal one has five.
const MOVE_TEXT_SHOWN: usize = 32;

impl fmt::Display for Game {
    /// The moves in UCI notation, joined by spaces.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (ply, played) in self.played.iter().enumerate() {
            let gap = if ply == 0 { "" } else { " " };
            write!(f, "{gap}{}", played.uci)?;
        }
        Ok(())
    }
}

/// `Board::same_position` takes any piece that can reach the square for a capturing pawn.
fn can_capture_en_passant(board: &Board) -> bool {
    let Some(file) = board.en_passant() else { return false };
    let side = board.side_to_move();
    let target = Square::new(file, Rank::Sixth.relative_to(side));
    board.generate_moves_for(board.colored_pieces(side, Piece::Pawn), |moves| moves.to.has(target))
}

/// A move in standard UCI notation.
#[must_use]
pub fn uci(board: &Board, legal: Move) -> String {
    display_uci_move(board, legal).to_string()
}

/// Whether no sequence of moves can mate: bare kings, one minor piece, or bishops of one colour of
/// square only. Dead positions behind locked pawns are left to the fifty moves.
#[must_use]
pub fn is_dead(board: &Board) -> bool {
    let mating = board.pieces(Piece::Pawn) | board.pieces(Piece::Rook) | board.pieces(Piece::Queen);
    if !mating.is_empty() {
        return false;
    }
    let knights = board.pieces(Piece::Knight);
    let bishops = board.pieces(Piece::Bishop);
    if knights.is_empty() {
        bishops.is_subset(BitBoard::DARK_SQUARES) || bishops.is_subset(BitBoard::LIGHT_SQUARES)
    } else {
        bishops.is_empty() && knights.len() == 1
    }
}

/// Whether a side lacks the material to mate, even with its opponent's help. It cannot win on time then (FIDE 6.9).
#[must_use]
pub fn cannot_mate(board: &Board, side: Color) -> bool {
    let kings = board.pieces(Piece::King);
    let own = board.colors(side) - kings;
    let other = board.colors(!side) - kings;
    let knights = board.pieces(Piece::Knight);
    let bishops = board.pieces(Piece::Bishop);
    // A minor piece mates only a king that is blocked by a piece which cannot answer the check.
    let is_lone_knight =
        own.len() == 1 && own.is_subset(knights) && other.is_subset(board.pieces(Piece::Queen));
    let are_like_bishops = own.is_subset(bishops)
        && (knights | board.pieces(Piece::Pawn)).is_empty()
        && (bishops.is_subset(BitBoard::DARK_SQUARES)
            || bishops.is_subset(BitBoard::LIGHT_SQUARES));
    own.is_empty() || is_lone_knight || are_like_bishops
}

/// Whether each side has at most one minor piece or two knights beside its king. Many engines claim a draw then.
#[must_use]
pub fn cannot_force_mate(board: &Board) -> bool {
    Color::ALL.into_iter().all(|side| {
        let knights = board.colored_pieces(side, Piece::Knight).len();
        let bishops = board.colored_pieces(side, Piece::Bishop).len();
        board.colors(side).len() == 1 + knights + bishops && knights + 2 * bishops <= 2
    })
}

#[cfg(test)]
mod tests;
