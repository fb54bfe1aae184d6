//! Builds the part that all statuses have: a state, a reason, a sentence and conditions.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use ringrift_crds::condition::{ConditionType, Reason, State};
use ringrift_crds::status::{Summary, TEXT_LENGTH_MAX};

/// A summary that is being made from the one before.
pub(crate) struct Summing<'a> {
    before: &'a Summary,
    now: Timestamp,
    pub(crate) summary: Summary,
}

impl<'a> Summing<'a> {
    /// A summary without conditions.
    pub(crate) fn new(
        before: &'a Summary,
        generation: Option<i64>,
        state: State,
        reason: Reason,
        message: &str,
        now: Timestamp,
    ) -> Self {
        let summary = Summary {
            observed_generation: generation,
            controller: before.controller.clone(),
            state: Some(state.to_string()),
            reason: Some(reason.to_string()),
            message: Some(cut(message, TEXT_LENGTH_MAX)),
            conditions: Vec::new(),
        };
        Self { before, now, summary }
    }

    /// Adds a condition with the reason and the sentence of the summary. `None` stands for unknown.
    pub(crate) fn tell(&mut self, type_: ConditionType, holds: Option<bool>) {
        let reason = self.summary.reason.clone();
        let message = self.summary.message.clone();
        self.add(type_, holds, reason.unwrap_or_default(), message.unwrap_or_default());
    }

    /// Adds a condition that has the reason and the sentence only while it is true.
    pub(crate) fn flag(&mut self, type_: ConditionType, holds: bool) {
        if holds {
            self.tell(type_, Some(true))
        } else {
            self.plain(type_, false, Reason::AsExpected)
        }
    }

    /// Adds a condition without a sentence.
    pub(crate) fn plain(&mut self, type_: ConditionType, holds: bool, reason: Reason) {
        self.add(type_, Some(holds), reason.to_string(), String::new());
    }

    pub(crate) fn add(
        &mut self,
        type_: ConditionType,
        holds: Option<bool>,
        reason: String,
        message: String,
    ) {
        let status = holds.map_or("Unknown", |holds| if holds { "True" } else { "False" });
        let earlier = condition(self.before, type_).filter(|earlier| earlier.status == status);
        self.summary.conditions.push(Condition {
            type_: type_.to_string(),
            status: status.to_owned(),
            reason,
            message,
            observed_generation: self.summary.observed_generation,
            last_transition_time: earlier
                .map_or_else(|| whole_seconds(self.now), |it| it.last_transition_time.clone()),
        });
    }
}

pub(crate) fn condition(summary: &Summary, wanted: ConditionType) -> Option<&Condition> {
    summary.conditions.iter().find(|one| one.type_ == wanted.as_str())
}

pub(crate) fn is_true(summary: &Summary, wanted: ConditionType) -> bool {
    condition(summary, wanted).is_some_and(|one| one.status == "True")
}

/// Whether two summaries differ in more than their sentences.
pub(crate) fn is_news(before: &Summary, after: &Summary) -> bool {
    let without_words = |summary: &Summary| {
        let mut summary = Summary { message: None, ..summary.clone() };
        summary.conditions.iter_mut().for_each(|condition| condition.message.clear());
        summary
    };
    without_words(before) != without_words(after)
}

/// Kubernetes stores whole seconds; anything finer would differ from what is read back, for ever.
pub(crate) fn whole_seconds(time: Timestamp) -> Time {
    Time(Timestamp::from_second(time.as_second()).unwrap_or(time))
}

pub(crate) fn count(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

/// A number of a spec as the agents take it. The schema refuses negative ones.
pub(crate) fn whole(number: i32) -> u32 {
    u32::try_from(number).unwrap_or(0)
}

/// The text, or its beginning in at most `bytes_max` bytes.
pub(crate) fn cut(text: &str, bytes_max: usize) -> String {
    const MARK: &str = " ...";
    if text.len() <= bytes_max {
        return text.to_owned();
    }
    let mut end = bytes_max.saturating_sub(MARK.len());
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    format!("{}{MARK}", &text[..end])
}
