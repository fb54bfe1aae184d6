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
    let continued = |child: &History| {
        // Operators may delete the directory of any ancestor.
        let mut ancestors = child.manifest.ancestors.iter();
        let parent = ancestors.find_map(|id| histories.iter().find(|it| it.name.cluster == *id))?;
        (parent.name.created <= child.forked).then(|| parent.name.clone())
    };
    let continued = Vec::from_iter(histories.iter().filter_map(continued));
    histories.retain(|it| !continued.contains(&it.name));
    histories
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
