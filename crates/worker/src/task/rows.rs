//! Gives tasks the parameters that are stored in blobs.

use std::io;

use ringrift_wire::work::WorkItem;

use super::Runners;
use crate::data::InputError;

impl Runners {
    /// Puts the stored row of each item into its config. After an error, the remaining items still have their `row`.
    pub(crate) async fn fill_rows(&self, mut items: Vec<&mut WorkItem>) -> Result<(), InputError> {
        let data = self
            .data
            .as_ref()
            .ok_or_else(|| InputError::Wrong("this worker keeps no data".to_owned()))?;
        while let Some(blob) = items.iter().find_map(|item| Some(item.row.as_ref()?.blob)) {
            let path = data.input(blob).await?;
            let files = self.row_files.clone();
            let position = |item: &WorkItem| {
                item.row.as_ref().filter(|it| it.blob == blob).map(|it| it.position)
            };
            let positions: Vec<_> = items.iter().map(|item| position(item)).collect();
            let read = tokio::task::spawn_blocking(move || {
                let file = files.open(path)?;
                positions
                    .into_iter()
                    .map(|at| at.map(|at| file.row(at)).transpose())
                    .collect::<io::Result<Vec<_>>>()
            });
            let rows = read.await.unwrap_or_else(|error| Err(error.into())).map_err(|error| {
                InputError::Unavailable(format!(
                    "cannot read the task's parameters in {blob}: {error}"
                ))
            })?;
            for (item, row) in items.iter_mut().zip(rows) {
                if let Some(row) = row
                    && let Some(address) = item.row.take()
                {
                    item.embedded_data |= address.fill(&mut item.config, &row);
                }
            }
        }
        Ok(())
    }
}
