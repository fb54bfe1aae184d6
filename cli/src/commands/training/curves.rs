//! Exports the curves of the training steps to TensorBoard as `step/NAME`, one generation after the other on one axis.

use std::collections::BTreeMap;
use std::io;

use ringrift_client::{Client, ClientError};
use ringrift_core::id::RunId;
use ringrift_wire::training::StepCurves;

use crate::output::tensorboard::EventFile;

#[derive(Default)]
pub(super) struct CurveExport {
    generation: u32,
    /// The last step of the generations before it.
    end: u64,
    /// The last step of each tag.
    written: BTreeMap<String, u64>,
}

impl CurveExport {
    /// `None` from agents that have no curves.
    pub(super) async fn fetch(
        &self,
        client: &Client,
        id: &RunId,
    ) -> Result<Option<StepCurves>, ClientError> {
        match client.get(&format!("/trainings/{id}/curves?generation={}", self.generation)).await {
            Err(ClientError::Refused(problem)) if problem.status < 500 => Ok(None),
            reply => reply.map(Some),
        }
    }

    /// Writes the new points. Returns whether a later generation has more.
    pub(super) fn write(&mut self, step: &StepCurves, file: &mut EventFile) -> io::Result<bool> {
        // A trainer may count its steps over all generations.
        let first = step.curves.values().filter_map(|curve| curve.steps.first()).min();
        let offset = if first > Some(&self.end) { 0 } else { self.end };
        for (name, curve) in &step.curves {
            let tag = format!("step/{name}");
            for (number, value) in
                curve.points().map(|(number, value)| (number.saturating_add(offset), value))
            {
                if self.written.get(&tag) < Some(&number) {
                    file.append(number, step.at, [(tag.as_str(), value)].into_iter())?;
                    self.written.insert(tag.clone(), number);
                }
            }
        }
        if !step.is_final {
            return Ok(false);
        }
        let Some(next) = step.next else { return Ok(false) };
        self.generation = next;
        self.end = self.written.values().copied().max().unwrap_or(0);
        Ok(true)
    }
}
