//! Finds the clusters of a store whose history no other one contains.

use ringrift_spec::time::Moment;

use super::{BackupName, Manifest};

/// The newest backup of a cluster.
#[derive(Debug, Clone)]
pub struct History {
    /// Its name.
    pub name: BackupName,
    /// Its manifest.
    pub manifest: Manifest,
    /// It has the changes of its ancestors up to this time.
    pub forked: Moment,
}

/// Removes the clusters that another one continues. One that has a backup from after the fork stays.
#[must_use]
pub fn tips(mut histories: Vec<History>) -> Vec<History> {
    let mut continued = Vec::new();
    for child in &histories {
        let Some(ancestor) = nearest_ancestor(child, &histories) else { continue };
        let has_backup_after_fork = ancestor.name.created > child.forked;
        if !has_backup_after_fork {
            continued.push(ancestor.name.clone());
        }
    }
    histories.retain(|history| !continued.contains(&history.name));
    histories
}

/// The latest ancestor that is still in the store. Operators may delete the directory of any of them.
fn nearest_ancestor<'a>(child: &History, histories: &'a [History]) -> Option<&'a History> {
    let history_of =
        |cluster: &String| histories.iter().find(|history| history.name.cluster == *cluster);
    child.manifest.ancestors.iter().find_map(history_of)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each row has the letters of a cluster and its ancestors, the time of its fork, and that of its newest backup.
    fn tips_of(rows: &[(&str, u64, u64)]) -> String {
        let history = |&(line, forked, created): &(&str, u64, u64)| History {
            name: BackupName { cluster: line[..1].to_owned(), created: Moment(created) },
            manifest: Manifest {
                ancestors: line[1..].chars().map(String::from).collect(),
                ..Manifest::default()
            },
            forked: Moment(forked),
        };
        tips(rows.iter().map(history).collect()).into_iter().map(|it| it.name.cluster).collect()
    }

    #[test]
    fn a_cluster_that_went_on_after_a_fork_is_a_history_of_its_own() {
        assert_eq!(tips_of(&[("a", 0, 5), ("ba", 5, 2)]), "b", "a clock is behind");
        assert_eq!(tips_of(&[("a", 0, 6), ("ba", 5, 9)]), "ab");
        assert_eq!(tips_of(&[("a", 0, 5), ("ba", 5, 7), ("ca", 5, 8)]), "bc");
        assert_eq!(tips_of(&[("a", 0, 6), ("ba", 5, 7), ("cba", 7, 8)]), "ac");
        assert_eq!(tips_of(&[("a", 0, 5), ("cba", 7, 8)]), "c");
    }
}
