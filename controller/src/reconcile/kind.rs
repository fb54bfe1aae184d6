//! The differences between Job, Gauntlet and Tournament.

#[cfg(test)]
mod bounds;

use k8s_openapi::NamespaceResourceScope;
use kube::core::object::{HasSpec, HasStatus};
use ringrift_crds::contest::Contestant;
use ringrift_crds::control::Control;
use ringrift_crds::job::{EnvVar, Placement};
use ringrift_crds::{Gauntlet, Job, Status, Tournament};
use serde::Serialize;

use crate::server::Stored;

/// A kind of object that is a run.
pub(crate) trait Kind:
    Stored<Scope = NamespaceResourceScope> + HasSpec<Spec: Serialize> + HasStatus<Status = Status>
{
    /// Its name in run ids, logs and metrics.
    const NAME: &'static str;

    fn control(&self) -> &Control;

    fn parallelism(&self) -> i32;

    fn image(&self) -> Option<&String>;

    /// The contestants, to be completed from their Engines.
    fn contestants(&mut self) -> Vec<&mut Contestant> {
        Vec::new()
    }

    /// Removes the large fields, which only the submission needs.
    fn lighten(&mut self);

    /// Removes the parts that pods carry out, and not agents: variables with a source, and the choice of nodes.
    fn take_for_pods(&mut self) -> (Vec<EnvVar>, Option<Placement>) {
        (Vec::new(), None)
    }
}

impl Kind for Job {
    const NAME: &'static str = "job";

    fn control(&self) -> &Control {
        &self.spec.control
    }

    fn parallelism(&self) -> i32 {
        self.spec.parallelism
    }

    fn image(&self) -> Option<&String> {
        self.spec.template.image.as_ref()
    }

    fn lighten(&mut self) {
        let template = &mut self.spec.template;
        (template.command, template.env, template.each) = Default::default();
    }

    fn take_for_pods(&mut self) -> (Vec<EnvVar>, Option<Placement>) {
        let sourced =
            self.spec.template.env.extract_if(.., |variable| variable.value_from.is_some());
        (sourced.collect(), self.spec.placement.take())
    }
}

impl Kind for Gauntlet {
    const NAME: &'static str = "gauntlet";

    fn control(&self) -> &Control {
        &self.spec.control
    }

    fn parallelism(&self) -> i32 {
        self.spec.parallelism
    }

    fn image(&self) -> Option<&String> {
        self.spec.image.as_ref()
    }

    fn lighten(&mut self) {
        self.spec.play.openings = Vec::new();
        self.contestants().into_iter().for_each(lighten);
    }

    fn contestants(&mut self) -> Vec<&mut Contestant> {
        std::iter::once(&mut self.spec.candidate).chain(&mut self.spec.baselines).collect()
    }
}

impl Kind for Tournament {
    const NAME: &'static str = "tournament";

    fn control(&self) -> &Control {
        &self.spec.control
    }

    fn parallelism(&self) -> i32 {
        self.spec.parallelism
    }

    fn image(&self) -> Option<&String> {
        self.spec.image.as_ref()
    }

    fn lighten(&mut self) {
        self.spec.play.openings = Vec::new();
        self.contestants().into_iter().for_each(lighten);
    }

    fn contestants(&mut self) -> Vec<&mut Contestant> {
        self.spec.contestants.iter_mut().collect()
    }
}

fn lighten(contestant: &mut Contestant) {
    (contestant.command, contestant.options) = Default::default();
}
