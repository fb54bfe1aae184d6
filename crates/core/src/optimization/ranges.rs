//! Ranges that change during a search: a person corrects one, or the engine takes only a part of it.

use alloc::format;
use alloc::string::String;

use serde::{Deserialize, Serialize};

use super::{Optimization, OptimizationSpec, Parameter, Real};
use crate::check::SpecError;

/// The range of a parameter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewRange {
    /// The parameter.
    pub name: String,
    /// Its smallest and its largest value.
    pub ends: [Real; 2],
}

/// The range that an engine has announced for an option, if the game runner has refused a value outside of it.
fn range_in(error: &str, option: &str) -> Option<[f64; 2]> {
    let (_engine, rest) = error.split_once(&format!(" does not accept option {option:?} = "))?;
    let (_value, rest) = rest.split_once(": it takes a number from ")?;
    let (min, rest) = rest.split_once(" to ")?;
    let max = rest.split(|letter: char| letter != '-' && !letter.is_ascii_digit()).next()?;
    Some([min.parse().ok()?, max.parse().ok()?])
}

fn inside(value: f64, [min, max]: [Real; 2]) -> f64 {
    value.min(max.get()).max(min.get())
}

/// The parameter within the range of its engine.
fn narrowed(parameter: &Parameter, ends: [Real; 2]) -> Parameter {
    let [start, min, max] = [parameter.start, parameter.min, parameter.max]
        .map(|value| inside(value.get(), ends).into());
    Parameter { start, min, max, ..parameter.clone() }
}

impl Optimization {
    /// The parameter as a person has last given it.
    fn given<'a>(&'a self, parameter: &'a Parameter) -> &'a Parameter {
        self.clamped.get(&parameter.name).unwrap_or(parameter)
    }

    /// The spec with the ranges that a person has last given.
    pub(crate) fn given_spec(&self) -> OptimizationSpec {
        let parameters = self.spec.parameters.iter().map(|parameter| self.given(parameter).clone());
        OptimizationSpec { parameters: parameters.collect(), ..self.spec.clone() }
    }

    /// The engine's range of a parameter, if the error of a run names it and the parameter goes beyond it.
    pub(crate) fn clamp_for(&self, error: &str) -> Option<NewRange> {
        self.spec.parameters.iter().find_map(|parameter| {
            let ends = range_in(error, &parameter.name)?.map(Real::from);
            (narrowed(parameter, ends) != *parameter)
                .then(|| NewRange { name: parameter.name.clone(), ends })
        })
    }

    /// Narrows a parameter to the range of the engine.
    pub(crate) fn clamp(&mut self, range: &NewRange) -> Result<(), SpecError> {
        let at = self.position_of(&range.name)?;
        let parameter = &self.spec.parameters[at];
        let given = self.given(parameter).clone();
        self.put(at, narrowed(parameter, range.ends))?;
        self.clamped.insert(range.name.clone(), given);
        Ok(())
    }

    /// Sets a person's range. Returns whether it is another one than before.
    pub(crate) fn set_range(&mut self, range: &NewRange) -> Result<bool, SpecError> {
        let at = self.position_of(&range.name)?;
        let given = self.given(&self.spec.parameters[at]);
        let [min, max] = range.ends;
        if [given.min, given.max] == range.ends {
            return Ok(false);
        }
        self.put(at, Parameter { min, max, ..given.clone() })?;
        self.clamped.remove(&range.name);
        Ok(true)
    }

    fn position_of(&self, name: &str) -> Result<usize, SpecError> {
        let found = self.spec.parameters.iter().position(|parameter| parameter.name == name);
        found.ok_or_else(|| {
            SpecError::new("ranges", format!("must name parameters, but {name:.100?} is none"))
        })
    }

    /// Replaces a parameter, and moves the search into its range.
    fn put(&mut self, at: usize, parameter: Parameter) -> Result<(), SpecError> {
        parameter.validate_range().map_err(|SpecError { field, problem }| {
            SpecError::new(format!("ranges.{}.{field}", parameter.name), problem)
        })?;
        let ends = [parameter.min, parameter.max];
        if let Some(value) = self.search.values.get_mut(at) {
            *value = inside(value.get(), ends).into();
        }
        // CMA-ES would mirror a mean beyond the range to anywhere inside it.
        if let Some(mean) = self.search.distribution.get_mut(at) {
            let value = self.spec.parameters[at].at(mean.get());
            *mean = parameter.steps_to(inside(value, ends)).into();
        }
        self.spec.parameters[at] = parameter;
        Ok(())
    }
}
