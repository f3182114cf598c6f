//! Parses one tree of a model file and checks that every node is reachable by exactly one path.

use super::error::{ModelFileError, Reason};
use super::file::Lines;
use super::limits::{DEPTH_MAX, NODES_MAX};
use super::model::{Node, Split, Tree};

/// A parsed node with its training row count, and its line number for error messages.
struct ParsedNode {
    node: Node,
    rows: f64,
    line: usize,
}

pub(super) fn read_tree(lines: &mut Lines<'_>, features: usize) -> Result<Tree, ModelFileError> {
    let count = lines.count("tree", NODES_MAX)?;
    if count == 0 {
        return Err(lines.error_at_line(Reason::Number("nodes")));
    }
    let mut nodes = Vec::with_capacity(count);
    for place in 0..count {
        nodes.push(read_node(lines, place, count, features)?);
    }
    check_tree_structure(&nodes)?;
    fill_means(&mut nodes);
    Ok(Tree { nodes: nodes.into_iter().map(|draft| draft.node).collect() })
}

fn read_node(
    lines: &mut Lines<'_>,
    place: usize,
    count: usize,
    features: usize,
) -> Result<ParsedNode, ModelFileError> {
    let mut line = lines.next_line()?;
    let refused = |reason| lines.error_at_line(reason);
    let draft = match line.word()? {
        "leaf" => {
            let mean = line.parse_finite("log-odds")?;
            let rows: u32 = line.number("rows")?;
            ParsedNode { node: Node { mean, split: None }, rows: f64::from(rows), line: 0 }
        }
        "split" => {
            let feature = line.number("feature")?;
            if feature >= features {
                return Err(refused(Reason::NoSuchFeature));
            }
            let threshold = line.parse_finite("threshold")?;
            let is_missing_left = match line.word()? {
                "left" => true,
                "right" => false,
                _ => return Err(refused(Reason::Expected("left or right for missing values"))),
            };
            let (left, right) = (line.number("left node")?, line.number("right node")?);
            if left <= place || right <= place {
                return Err(refused(Reason::Cycle));
            }
            if left >= count || right >= count {
                return Err(refused(Reason::Number("node")));
            }
            let split = Split { feature, threshold, is_missing_left, left, right };
            ParsedNode { node: Node { mean: 0.0, split: Some(split) }, rows: 0.0, line: 0 }
        }
        _ => return Err(refused(Reason::Expected("split or leaf"))),
    };
    line.end()?;
    Ok(ParsedNode { line: line.line_number(), ..draft })
}

/// Validates the shape and depth of the tree. Children follow their parents, so one pass finds the
/// depth of every node.
fn check_tree_structure(nodes: &[ParsedNode]) -> Result<(), ModelFileError> {
    let mut depths: Vec<Option<usize>> = vec![None; nodes.len()];
    depths[0] = Some(0);
    for (place, draft) in nodes.iter().enumerate() {
        let refused = |reason| ModelFileError { line: draft.line, reason };
        let depth = depths[place].ok_or(refused(Reason::Unreached))?;
        let Some(split) = &draft.node.split else { continue };
        if depth >= DEPTH_MAX {
            return Err(refused(Reason::TooDeep));
        }
        for child in [split.left, split.right] {
            if depths[child].replace(depth + 1).is_some() {
                return Err(refused(Reason::TwoWays));
            }
        }
    }
    Ok(())
}

/// Sets the mean of each split to the row-weighted mean of its children, working from the last node
/// to the root.
fn fill_means(nodes: &mut [ParsedNode]) {
    for place in (0..nodes.len()).rev() {
        let Some(split) = &nodes[place].node.split else { continue };
        let (left, right) = (&nodes[split.left], &nodes[split.right]);
        let rows = left.rows + right.rows;
        let sum = left.node.mean * left.rows + right.node.mean * right.rows;
        let mean = if rows > 0.0 { sum / rows } else { (left.node.mean + right.node.mean) / 2.0 };
        (nodes[place].node.mean, nodes[place].rows) = (mean, rows);
    }
}
