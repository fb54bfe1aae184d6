//! The spec of a Training, from the wire to the core.

use ringrift_core::id::RunId;
use ringrift_core::training::{Initial, TrainingSpec};
use ringrift_spec::training::http::{self, to_stored};

use crate::requests::convert::run::{PARSERS, need_of_pool};
use crate::requests::failure::Failure;

/// A spec that can be run.
pub fn spec(id: &RunId, spec: http::TrainingSpec) -> Result<TrainingSpec, Failure> {
    Ok(to_stored::spec(PARSERS, id, spec)?)
}

/// Lets pods run the programs. The trainer and `prepare` use `pool` unless they have their own.
pub(in crate::requests::convert) fn put_into_pools(
    spec: &mut TrainingSpec,
    pool: Option<&str>,
    train_pool: Option<&str>,
    prepare_pool: Option<&str>,
) -> Result<(), Failure> {
    let need = pool.map(need_of_pool).transpose()?;
    let own_need = |field: &str, own: Option<&str>| {
        let need = own.or(pool).map(need_of_pool).transpose();
        need.map_err(|failure| failure.rename(|_| field.to_owned()))
    };
    spec.train.needs.capabilities.extend(own_need("train_pool", train_pool)?);
    if let Some(prepare) = &mut spec.prepare {
        prepare.needs.capabilities.extend(own_need("prepare_pool", prepare_pool)?);
    }
    spec.play.needs.capabilities.extend(need.clone());
    if let Some(gate) = &mut spec.gate {
        gate.play.capabilities.extend(need.clone());
    }
    if let Initial::Program(program) = &mut spec.initial {
        program.needs.capabilities.extend(need);
    }
    Ok(())
}
