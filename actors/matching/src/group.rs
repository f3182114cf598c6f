//! Groups records that belong to one person by the transitive closure of their links, because two
//! error-laden copies of a record often resemble the original but not each other. A group never
//! contains two records that are definitely different people.

use crate::limits::GROUP_RECORDS_MAX;

/// A link between two records, identified by their indexes in a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Link {
    /// The first record.
    pub a: usize,
    /// The second record.
    pub b: usize,
    /// The match score of the pair.
    pub score: i32,
}

/// Groups linked records, strongest links first, and returns the groups of two or more, each
/// sorted. `forbids` returns whether two records are definitely different people; groups containing
/// such a pair are not combined.
#[must_use]
pub fn groups(
    records: usize,
    links: &[Link],
    mut forbids: impl FnMut(usize, usize) -> bool,
) -> Vec<Vec<usize>> {
    let mut group_of: Vec<usize> = (0..records).collect();
    let mut members: Vec<Vec<usize>> = (0..records).map(|record| vec![record]).collect();
    let mut links = links.to_vec();
    links.sort_by_key(|link| (std::cmp::Reverse(link.score), link.a, link.b));
    for link in links {
        let (Some(&into), Some(&from)) = (group_of.get(link.a), group_of.get(link.b)) else {
            continue;
        };
        if into == from || members[into].len() + members[from].len() > GROUP_RECORDS_MAX {
            continue;
        }
        let mut pairs = members[into].iter().flat_map(|a| members[from].iter().map(|b| (*a, *b)));
        if pairs.any(|(a, b)| forbids(a, b)) {
            continue;
        }
        for record in std::mem::take(&mut members[from]) {
            group_of[record] = into;
            members[into].push(record);
        }
    }
    members.retain(|group| group.len() > 1);
    members.iter_mut().for_each(|group| group.sort_unstable());
    members
}
