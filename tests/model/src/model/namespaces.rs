//! The model's namespaces, with their Jobs, uploads and tokens. Its loops and its ratings have no namespace.

use ringrift_core::access::AccessChange;
use ringrift_core::id::{QueueName, RunId};
use ringrift_core::namespace::{NamespaceChange, Sighting};

use super::{Answer, INVALID, Model, RunRow};

#[derive(Debug, Clone, Default)]
pub(crate) struct Namespaces {
    pub(crate) current: Vec<(QueueName, Sighting)>,
    /// The names that a deleted one has had. No history lasts the days after which they are forgotten.
    pub(crate) used: Vec<QueueName>,
    /// The runs of deleted namespaces.
    set_aside: Vec<(RunId, QueueName)>,
}

fn parse(text: &str) -> QueueName {
    text.parse().expect("a name")
}

fn is_deleted(scope: &QueueName) -> bool {
    scope.as_str().matches(':').count() == 2
}

impl Model {
    pub(crate) fn scope_of(&self, run: &RunRow) -> Option<QueueName> {
        let (namespace, _) = run.spec.pool()?.split_once(':')?;
        let set_aside = self.namespaces.set_aside.iter().find(|(id, _)| *id == run.id);
        Some(
            set_aside.map_or_else(
                || parse(&format!("namespace:{namespace}")),
                |(_, scope)| scope.clone(),
            ),
        )
    }

    fn runs_of(&self, scope: &QueueName) -> Vec<RunId> {
        let own = self.runs.iter().filter(|run| self.scope_of(run).as_ref() == Some(scope));
        own.map(|run| run.id.clone()).collect()
    }

    pub(crate) fn has_remains(&self, scope: &QueueName) -> bool {
        let has_blobs = self.data.blobs.iter().any(|row| row.uploads.contains_key(scope))
            || self.data.grants.iter().flatten().any(|(to, _)| to == scope);
        is_deleted(scope) && (has_blobs || !self.runs_of(scope).is_empty())
    }

    pub(super) fn change_namespace(
        &mut self,
        scope: &QueueName,
        change: &NamespaceChange,
    ) -> Answer {
        let runs = self.runs_of(scope);
        match change {
            NamespaceChange::Observe { .. } if is_deleted(scope) => return INVALID,
            NamespaceChange::Observe { known_uid, found } => {
                return self.observe(scope, known_uid.as_ref(), found.as_ref());
            }
            _ if !self.has_remains(scope) => return INVALID,
            NamespaceChange::HandOver => {
                let (heir, _) = scope.as_str().rsplit_once(':').expect("deleted");
                if self.namespaces.current.iter().all(|(known, _)| known.as_str() != heir) {
                    return INVALID;
                }
                self.move_blobs(scope, Some(&parse(heir)));
                self.reached.extend(runs.first().map(|_| "a hand-over of runs"));
            }
            NamespaceChange::Purge => {
                self.move_blobs(scope, None);
                self.reached.extend(runs.first().map(|_| "a purge of runs"));
                for id in runs {
                    self.disown(&id);
                    self.drop_run(&id);
                    self.past_runs.push(id);
                }
            }
        }
        self.namespaces.set_aside.retain(|(_, of)| of != scope);
        Answer::Done
    }

    fn observe(
        &mut self,
        scope: &QueueName,
        known_uid: Option<&String>,
        found: Option<&Sighting>,
    ) -> Answer {
        let record = self.namespaces.current.iter_mut().find(|(known, _)| known == scope);
        let uid = match (record, found) {
            (Some((_, record)), Some(found)) if record.uid == found.uid => {
                record.accounts.extend(found.accounts.clone());
                return Answer::Done;
            }
            (record, _) => record.map(|(_, record)| record.uid.clone()),
        };
        if uid.as_ref() != known_uid {
            return INVALID;
        }
        if uid.is_some() || found.is_none() {
            self.set_aside(
                scope,
                &parse(&format!("{scope}:{}", uid.as_deref().unwrap_or("unknown"))),
            );
        }
        self.namespaces.current.retain(|(known, _)| known != scope);
        self.namespaces.current.extend(found.map(|found| (scope.clone(), found.clone())));
        Answer::Done
    }

    fn set_aside(&mut self, scope: &QueueName, deleted: &QueueName) {
        self.namespaces.used.push(scope.clone());
        let mut runs = self.runs_of(scope);
        runs.sort();
        for id in runs {
            self.disown(&id);
            self.namespaces.set_aside.push((id, deleted.clone()));
            self.reached.push("a namespace with runs that is set aside");
        }
        let own =
            self.access.tokens.iter().filter(|token| token.principal.queue.as_ref() == Some(scope));
        for name in Vec::from_iter(own.map(|token| token.principal.name.clone())) {
            self.change_access(&AccessChange::RevokeToken(name));
        }
        self.move_blobs(scope, Some(deleted));
    }

    fn move_blobs(&mut self, from: &QueueName, to: Option<&QueueName>) {
        for row in &mut self.data.blobs {
            if let (Some(name), Some(to)) = (row.uploads.remove(from), to) {
                let known = row.uploads.entry(to.clone()).or_default();
                *known = known.take().or(name);
            }
        }
        for grants in self.data.grants.iter_mut() {
            let moved = Vec::from_iter(grants.extract_if(.., |(scope, _)| scope == from));
            grants.extend(moved.into_iter().filter_map(|(_, id)| Some((to?.clone(), id))));
        }
    }
}
