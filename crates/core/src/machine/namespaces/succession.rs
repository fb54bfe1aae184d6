//! Sets the data of a namespace aside when it has gone, hands it over, and purges it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::access::AccessChange;
use crate::command::{Refusal, Reply};
use crate::id::{QueueName, RunId};
use crate::limits;
use crate::machine::{Machine, invalid};
use crate::namespace::{self, Namespace, NamespaceChange, Namespaces, Remains, Sighting};
use crate::optimization::OptimizationChange;
use crate::queue::pool;
use crate::ratings::{IMPORTED, RatingPool};
use crate::time::Span;
use crate::training::{TrainingChange, TrainingState};

const FIELD: &str = "namespace";
/// Twice the life of a runner's token.
const TOKENS_END_WITHIN: Span = Span::seconds(48 * 3_600);

impl Machine {
    /// The namespaces that use the cluster.
    #[must_use]
    pub fn namespaces(&self) -> &Namespaces {
        &self.facts.namespaces
    }

    /// The scopes that have data and no recorded UID, as after an upgrade.
    #[must_use]
    pub fn unrecorded_namespaces(&self) -> BTreeSet<QueueName> {
        let namespaces = self.namespaces();
        let mut scopes = BTreeSet::from_iter(self.catalog().scopes().cloned());
        let is_unrecorded =
            |name: &&str| pool::scope(name).is_some_and(|scope| namespaces.uid(&scope).is_none());
        // The controller asks once a second, so the runs are read only if the index has such a name. It may be a deleted one's.
        let names = BTreeSet::from_iter(self.index.results.namespaces().filter(is_unrecorded));
        if !names.is_empty() {
            let runs = self.facts.runs.values().filter(|run| {
                let name = run.spec.pool().and_then(|pool| pool.split(':').next());
                name.is_some_and(|name| names.contains(name))
                    && !namespaces.deleted_runs.contains_key(&run.id)
            });
            scopes.extend(runs.filter_map(|run| self.scope_of(&run.id)));
        }
        let loops = self.facts.trainings.keys().chain(self.facts.optimizations.keys());
        scopes.extend(loops.filter_map(|id| self.scope_of(id)));
        scopes.extend(self.facts.ratings.iter().filter_map(scope_of_ratings));
        scopes.retain(|scope| namespace::is_current(scope) && namespaces.uid(scope).is_none());
        scopes
    }

    /// The deleted namespaces of which data is left.
    #[must_use]
    pub fn remains(&self) -> Vec<Remains> {
        let remains = self.deleted_with_data().into_iter().map(|(scope, runs)| {
            let usage = self.catalog().usage(&scope);
            let since = self.namespaces().deleted[&scope];
            Remains { scope, since, runs, uploads: usage.blobs, upload_bytes: usage.bytes }
        });
        remains.collect()
    }

    pub(in crate::machine) fn change_namespace(
        &mut self,
        scope: &QueueName,
        change: &NamespaceChange,
    ) -> Result<Reply, Refusal> {
        match change {
            NamespaceChange::Observe { known_uid, found } => {
                self.observe(scope, known_uid.as_deref(), found.as_ref())?;
            }
            NamespaceChange::HandOver => {
                let heir = self.heir_of(scope)?;
                if self.namespaces().uid(&heir).is_none() {
                    let problem = "has no successor; create a namespace of its name, and check that the controller runs";
                    return Err(invalid(FIELD, problem));
                }
                self.move_data(scope, &heir);
                Arc::make_mut(&mut self.facts.namespaces).deleted_runs.retain(|_, of| of != scope);
            }
            NamespaceChange::Purge => {
                self.heir_of(scope)?;
                self.purge(scope);
            }
        }
        Ok(Reply::Done)
    }

    fn observe(
        &mut self,
        scope: &QueueName,
        known_uid: Option<&str>,
        found: Option<&Sighting>,
    ) -> Result<(), Refusal> {
        let uid = self.namespaces().uid(scope);
        let deleted = namespace::deleted_scope(scope, uid).filter(|_| namespace::is_current(scope));
        let deleted = deleted.ok_or_else(|| invalid(FIELD, "is no name of a namespace"))?;
        let is_same = uid.is_some() && uid == found.map(|found| found.uid.as_str());
        if !is_same && uid != known_uid {
            return Err(invalid("known_uid", "is outdated; read the namespace again"));
        }
        if uid.is_none()
            && found.is_some()
            && self.namespaces().current.len() >= limits::NAMESPACES_MAX
        {
            return Err(invalid(
                FIELD,
                format!("is one more than the {} that are recorded", limits::NAMESPACES_MAX),
            ));
        }
        if !is_same && (uid.is_some() || found.is_none()) {
            self.set_aside(scope, &deleted);
        }
        if let Some(found) = found {
            let current = &mut Arc::make_mut(&mut self.facts.namespaces).current;
            let record = current.entry(scope.clone()).or_insert_with(|| Namespace::new(found));
            found.accounts.iter().for_each(|uid| record.add_account(uid));
        }
        Ok(())
    }

    /// The data is kept, since the controller may have been pointed at a new Kubernetes cluster.
    fn set_aside(&mut self, scope: &QueueName, deleted: &QueueName) {
        let runs = self.runs_in(scope);
        for id in &runs {
            self.stop_for_good(id);
        }
        let tokens = self.access().tokens(self.facts.now).map(|token| &token.principal);
        let own = tokens.filter(|principal| principal.queue.as_ref() == Some(scope));
        for name in Vec::from_iter(own.map(|principal| principal.name.clone())) {
            let _is_known = self.change_access(&AccessChange::RevokeToken(name));
        }
        self.move_data(scope, deleted);

        let mut namespaces = Namespaces::clone(&self.facts.namespaces);
        namespaces.current.remove(scope);
        namespaces.deleted_runs.retain(|id, _| self.queue_and_pool(id).is_some());
        let with_data = self.deleted_with_data();
        namespaces.deleted.retain(|scope, since| {
            with_data.contains_key(scope) || self.facts.now < since.after(TOKENS_END_WITHIN)
        });
        namespaces.deleted_runs.extend(runs.into_iter().map(|id| (id, deleted.clone())));
        namespaces.deleted.insert(deleted.clone(), self.facts.now);
        self.facts.namespaces = Arc::new(namespaces);
    }

    /// The object of this run has gone, and the pods of the next namespace must not get its tasks. A loop pauses with its runs.
    fn stop_for_good(&mut self, id: &RunId) {
        if let Some(training) = self.facts.trainings.get_mut(id).map(Arc::make_mut) {
            training.owner = None;
            if training.state == TrainingState::Running {
                let _is_known = self.change_training(id, &TrainingChange::Pause);
            }
        } else if let Some(optimization) = self.facts.optimizations.get_mut(id).map(Arc::make_mut) {
            optimization.owner = None;
            if optimization.confirmation.is_none() {
                let _is_known = self.change_optimization(id, &OptimizationChange::Pause);
            }
        } else {
            self.disown_run(id);
        }
    }

    /// The scope of the name of a deleted namespace that has data.
    fn heir_of(&self, scope: &QueueName) -> Result<QueueName, Refusal> {
        let heir = pool::namespace_in(scope).and_then(pool::scope);
        let heir = heir.filter(|_| self.deleted_with_data().contains_key(scope));
        heir.ok_or_else(|| {
            invalid(FIELD, "is none of the deleted ones that `ringrift namespaces` lists")
        })
    }

    /// Moves all but the runs. A pool of ratings stays under its name if the other scope has one for the same games.
    fn move_data(&mut self, from: &QueueName, to: &QueueName) {
        Arc::make_mut(&mut self.facts.catalog).move_scope(from, Some(to));
        self.facts.provenance.move_scope(from, Some(to));
        self.facts.accounts.move_scope(from, to);
        for name in self.ratings_in(from) {
            let new_name = name.as_str().rsplit(':').next().zip(pool::namespace_in(to));
            let new_name =
                new_name.and_then(|(games, namespace)| format!("{namespace}:{games}").parse().ok());
            if let Some(new_name) = new_name
                && !self.facts.ratings.contains_key(&new_name)
                && let Some(ratings) = self.facts.ratings.remove(&name)
            {
                self.facts.ratings.insert(new_name, ratings);
            }
        }
    }

    /// The next clean-up forgets the blobs that nothing else needs.
    fn purge(&mut self, scope: &QueueName) {
        for id in self.runs_in(scope) {
            // An operator may have resumed it.
            self.stop_for_good(&id);
            if self.facts.trainings.contains_key(&id) {
                let _is_known = self.remove_training(&id);
            } else if self.facts.optimizations.contains_key(&id) {
                let _is_stopped = self.change_optimization(&id, &OptimizationChange::Forget);
            } else {
                self.drop_run(&id);
            }
        }
        Arc::make_mut(&mut self.facts.namespaces).deleted_runs.retain(|_, of| of != scope);
        Arc::make_mut(&mut self.facts.catalog).move_scope(scope, None);
        self.facts.provenance.move_scope(scope, None);
        for name in self.ratings_in(scope) {
            self.facts.ratings.remove(&name);
        }
    }

    /// Without the runs of loops, which follow their loop.
    fn runs_in(&self, scope: &QueueName) -> Vec<RunId> {
        let facts = &self.facts;
        let all = facts.runs.keys().chain(facts.trainings.keys()).chain(facts.optimizations.keys());
        let own = all.filter(|id| self.scope_of(id).as_ref() == Some(scope));
        own.filter(|id| self.parent_of(id).is_none()).cloned().collect()
    }

    fn ratings_in(&self, scope: &QueueName) -> Vec<RunId> {
        let pools = self.facts.ratings.iter();
        let own = pools.filter(|pool| scope_of_ratings(*pool).as_ref() == Some(scope));
        own.map(|(name, _)| name.clone()).collect()
    }

    /// The deleted namespaces that have data, each with the number of its runs and loops.
    fn deleted_with_data(&self) -> BTreeMap<QueueName, usize> {
        let Namespaces { current: _, deleted, deleted_runs } = self.namespaces();
        let of_ratings = self.facts.ratings.iter().filter_map(scope_of_ratings);
        let scopes = self.catalog().scopes().cloned().chain(of_ratings);
        let mut all = BTreeMap::from_iter(scopes.map(|scope| (scope, 0)));
        for (id, scope) in deleted_runs {
            if self.queue_and_pool(id).is_some() {
                *all.entry(scope.clone()).or_default() += 1;
            }
        }
        all.retain(|scope, _| deleted.contains_key(scope));
        all
    }
}

/// The pool `lab:chess-1f0c9a61` has the tournaments of `namespace:lab`.
fn scope_of_ratings((name, ratings): (&RunId, &Arc<RatingPool>)) -> Option<QueueName> {
    let (namespace, _games) = name.as_str().rsplit_once(':')?;
    pool::scope_by_id(namespace).filter(|_| ratings.conditions != IMPORTED)
}
