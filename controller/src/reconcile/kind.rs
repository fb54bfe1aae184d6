//! The differences between the kinds of runs.

#[cfg(test)]
mod bounds;
#[cfg(test)]
mod fields;

use k8s_openapi::NamespaceResourceScope;
use kube::core::object::HasStatus;
use ringrift_crds::{Gauntlet, Job, Optimization, Status, Tournament, Training};
use ringrift_spec::control::Control;
use ringrift_spec::job::manifest::Placement;
use ringrift_spec::limits;
use ringrift_spec::optimization::manifest::Parameter;
use ringrift_spec::play::manifest::Contestant;
use ringrift_spec::program::manifest::EnvVar;
use ringrift_spec::resources::manifest::Resources;
use ringrift_spec::training::manifest::{Fork, Prepare, Trainer};
use ringrift_wire::manifest::Manifest;

use crate::server::Stored;

/// A program of a Training that may have pods of its own.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Step {
    Prepare,
    Train,
}

/// The resources of a step, and the parts that its pods carry out.
pub(crate) type OwnPods = (Resources, Vec<EnvVar>, Option<Placement>);

/// A kind of object that is a run.
pub(crate) trait Kind:
    Stored<Scope = NamespaceResourceScope> + HasStatus<Status = Status>
{
    /// Its name in run ids, logs and metrics.
    const NAME: &'static str;

    /// Whether its items are runs. The agents keep such a run, with its models, until the object is deleted. They
    /// make it wait for no other run.
    const IS_LOOP: bool = false;

    fn into_manifest(self) -> Manifest;

    fn control(&self) -> &Control;

    /// `None` for a loop.
    fn parallelism(&self) -> Option<u32> {
        None
    }

    /// The limit of a Gauntlet, which may grow.
    fn pairs_max(&self) -> Option<u32> {
        None
    }

    /// The parameters of an Optimization, whose ranges may change.
    fn parameters(&self) -> &[Parameter] {
        &[]
    }

    fn image(&self) -> Option<&String>;

    /// The contestants, to be completed from their Engines.
    fn contestants(&mut self) -> Vec<&mut Contestant> {
        Vec::new()
    }

    /// Removes the large fields, which only the submission needs.
    fn lighten(&mut self);

    /// The time that its programs get to save their progress.
    fn grace_seconds(&self) -> Option<u32> {
        None
    }

    /// Removes the parts that pods carry out, and not agents: variables with a source, and the choice of nodes.
    fn take_for_pods(&mut self) -> (Vec<EnvVar>, Option<Placement>) {
        (Vec::new(), None)
    }

    /// The last generation of a Training, which is the only kind whose work may change.
    fn generations(&self) -> Option<i64> {
        None
    }

    /// The source of a Training that is a fork.
    fn fork(&self) -> Option<&Fork> {
        None
    }

    /// Whether its champion is deleted with the object.
    fn deletes_champion(&self) -> bool {
        false
    }

    /// The RunnerPool that a step names.
    fn pool_of(&self, _step: Step) -> Option<&String> {
        None
    }

    /// The RunnerPools that all steps name.
    fn pools_of_steps(&self) -> Vec<&String> {
        [Step::Prepare, Step::Train].into_iter().filter_map(|step| self.pool_of(step)).collect()
    }

    /// `None` if a step can run in the pods of the other programs. Removes the parts that its own carry out.
    fn take_for(&mut self, _step: Step) -> Option<OwnPods> {
        None
    }
}

impl Kind for Job {
    const NAME: &'static str = "job";

    fn into_manifest(self) -> Manifest {
        Manifest::Job(Box::new(self.spec.0))
    }

    fn control(&self) -> &Control {
        &self.spec.0.control
    }

    fn parallelism(&self) -> Option<u32> {
        Some(self.spec.0.parallelism)
    }

    fn image(&self) -> Option<&String> {
        self.spec.0.template.image.as_ref()
    }

    fn lighten(&mut self) {
        let template = &mut self.spec.0.template;
        template.command = Default::default();
        template.env = Default::default();
        template.each = Default::default();
        template.each_blobs = Default::default();
    }

    fn grace_seconds(&self) -> Option<u32> {
        self.spec.0.interruption.grace_seconds
    }

    fn take_for_pods(&mut self) -> (Vec<EnvVar>, Option<Placement>) {
        (take_sourced(&mut self.spec.0.template.env), self.spec.0.placement.take())
    }
}

impl Kind for Gauntlet {
    const NAME: &'static str = "gauntlet";

    fn into_manifest(self) -> Manifest {
        Manifest::Gauntlet(Box::new(self.spec.0))
    }

    fn pairs_max(&self) -> Option<u32> {
        Some(self.spec.0.test.pairs_max)
    }

    fn control(&self) -> &Control {
        &self.spec.0.control
    }

    fn parallelism(&self) -> Option<u32> {
        Some(self.spec.0.parallelism)
    }

    fn image(&self) -> Option<&String> {
        self.spec.0.image.as_ref()
    }

    fn take_for_pods(&mut self) -> (Vec<EnvVar>, Option<Placement>) {
        (take_sourced(&mut self.spec.0.play.env), None)
    }

    fn lighten(&mut self) {
        self.spec.0.play.openings = Vec::new();
        self.contestants().into_iter().for_each(lighten);
    }

    fn contestants(&mut self) -> Vec<&mut Contestant> {
        std::iter::once(&mut self.spec.0.candidate).chain(&mut self.spec.0.baselines).collect()
    }
}

impl Kind for Tournament {
    const NAME: &'static str = "tournament";

    fn into_manifest(self) -> Manifest {
        Manifest::Tournament(Box::new(self.spec.0))
    }

    fn control(&self) -> &Control {
        &self.spec.0.control
    }

    fn parallelism(&self) -> Option<u32> {
        Some(self.spec.0.parallelism)
    }

    fn image(&self) -> Option<&String> {
        self.spec.0.image.as_ref()
    }

    fn take_for_pods(&mut self) -> (Vec<EnvVar>, Option<Placement>) {
        (take_sourced(&mut self.spec.0.play.env), None)
    }

    fn lighten(&mut self) {
        self.spec.0.play.openings = Vec::new();
        self.contestants().into_iter().for_each(lighten);
    }

    fn contestants(&mut self) -> Vec<&mut Contestant> {
        self.spec.0.contestants.iter_mut().collect()
    }
}

impl Kind for Training {
    const NAME: &'static str = "training";
    const IS_LOOP: bool = true;

    fn into_manifest(self) -> Manifest {
        Manifest::Training(Box::new(self.spec.0))
    }

    fn control(&self) -> &Control {
        &self.spec.0.control
    }

    fn image(&self) -> Option<&String> {
        self.spec.0.image.as_ref()
    }

    fn lighten(&mut self) {
        let initial = &mut self.spec.0.initial;
        initial.command = Default::default();
        initial.env = Default::default();
        initial.games = Default::default();
        (self.spec.0.gate, self.spec.0.rating, self.spec.0.settings, self.spec.0.exact_settings) =
            Default::default();
        let prepare = self.spec.0.prepare.as_mut().map(|prepare| &mut prepare.program);
        let programs = [&mut self.spec.0.play.program, &mut self.spec.0.train.program];
        for program in programs.into_iter().chain(prepare) {
            program.command = Default::default();
            program.env = Default::default();
        }
    }

    fn grace_seconds(&self) -> Option<u32> {
        self.spec.0.interruption.grace_seconds
    }

    fn take_for_pods(&mut self) -> (Vec<EnvVar>, Option<Placement>) {
        // The players, the gate and the first model share their pods.
        let mut env = take_sourced(&mut self.spec.0.play.program.env);
        let of_gate = self.spec.0.gate.iter_mut().map(|gate| &mut gate.play.env);
        for variable in of_gate.chain([&mut self.spec.0.initial.env]).flat_map(take_sourced) {
            if !env.contains(&variable) {
                env.push(variable);
            }
        }
        (env, self.spec.0.placement.take())
    }

    fn generations(&self) -> Option<i64> {
        Some(self.spec.0.generations.map_or(limits::GENERATIONS_MAX.into(), i64::from))
    }

    fn pool_of(&self, step: Step) -> Option<&String> {
        match step {
            Step::Prepare => self.spec.0.prepare.as_ref()?.runner_pool_name.as_ref(),
            Step::Train => self.spec.0.train.runner_pool_name.as_ref(),
        }
    }

    fn fork(&self) -> Option<&Fork> {
        self.spec.0.initial.fork.as_ref()
    }

    fn deletes_champion(&self) -> bool {
        self.spec.0.delete_champion == Some(true)
    }

    fn take_for(&mut self, step: Step) -> Option<OwnPods> {
        let spec = &mut self.spec.0;
        let shared = &spec.control.resources;
        let (program, own, placement, default) = match step {
            Step::Prepare => {
                let Prepare { program, resources, placement, .. } = spec.prepare.as_mut()?;
                let without_gpu = Resources { gpu: None, gpu_memory: None, ..shared.clone() };
                (program, resources, placement, without_gpu)
            }
            Step::Train => {
                let Trainer { program, resources, placement, .. } = &mut spec.train;
                (program, resources, placement, shared.clone())
            }
        };
        let env = take_sourced(&mut program.env);
        let placement = placement.take();
        let differs = own.is_some() || default != *shared || !env.is_empty() || placement.is_some();
        differs.then(|| (own.clone().unwrap_or(default), env, placement))
    }
}

impl Kind for Optimization {
    const NAME: &'static str = "optimization";
    const IS_LOOP: bool = true;

    fn into_manifest(self) -> Manifest {
        Manifest::Optimization(Box::new(self.spec.0))
    }

    fn parameters(&self) -> &[Parameter] {
        &self.spec.0.parameters
    }

    fn control(&self) -> &Control {
        &self.spec.0.control
    }

    fn image(&self) -> Option<&String> {
        self.spec.0.image.as_ref()
    }

    fn take_for_pods(&mut self) -> (Vec<EnvVar>, Option<Placement>) {
        (take_sourced(&mut self.spec.0.play.env), None)
    }

    fn lighten(&mut self) {
        (self.spec.0.play.openings, self.spec.0.engine.command, self.spec.0.engine.options) =
            Default::default();
    }
}

fn take_sourced(env: &mut Vec<EnvVar>) -> Vec<EnvVar> {
    env.extract_if(.., |variable| variable.value_from.is_some() || variable.node_secret().is_some())
        .collect()
}

fn lighten(contestant: &mut Contestant) {
    contestant.command = Default::default();
    contestant.options = Default::default();
    contestant.ordered_options = Default::default();
}
