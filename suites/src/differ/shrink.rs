//! Cuts a script down while it still shows one cause: first whole requests, then their options, then parts of bodies.

use anyhow::Result;
use serde_json::Value;

use super::edit::{Edit, child_pointer, children};
use super::limits;
use super::script::{Script, Step};

/// `shows_cause` plays a candidate, and may record answers in it.
pub(super) async fn shrink(
    script: Script,
    shows_cause: impl AsyncFnMut(&mut Script) -> Result<bool>,
) -> Result<Script> {
    let mut shrinker = Shrinker { script, shows_cause, tries_left: limits::SHRINK_TRIES };
    shrinker.attempt(|steps| drop(steps.drain(..steps.len().saturating_sub(1)))).await?;
    for at in (0..shrinker.script.steps.len().saturating_sub(1)).rev() {
        shrinker.attempt(|steps| drop(steps.remove(at))).await?;
    }
    for at in (0..shrinker.script.steps.len()).rev() {
        shrinker.attempt(|steps| steps[at].query.clear()).await?;
        shrinker.attempt(|steps| steps[at].right.clear()).await?;
        shrinker.attempt(|steps| steps[at].yaml.clear()).await?;
        // Last child first, so that removing an item of a list leaves the waiting pointers valid.
        let mut waiting = pointers("", &shrinker.script.steps[at].body);
        while let Some(pointer) = waiting.pop() {
            let removal = Edit { pointer, value: None };
            if !shrinker.attempt(|steps| removal.apply(&mut steps[at].body)).await? {
                waiting.extend(pointers(&removal.pointer, &shrinker.script.steps[at].body));
            }
        }
    }
    Ok(shrinker.script)
}

struct Shrinker<F> {
    script: Script,
    shows_cause: F,
    tries_left: usize,
}

impl<F: AsyncFnMut(&mut Script) -> Result<bool>> Shrinker<F> {
    /// Keeps the change if the cause still shows.
    async fn attempt(&mut self, change: impl FnOnce(&mut Vec<Step>)) -> Result<bool> {
        let mut candidate = self.script.clone();
        change(&mut candidate.steps);
        if self.tries_left == 0 || candidate == self.script {
            return Ok(false);
        }
        self.tries_left -= 1;
        let is_kept = (self.shows_cause)(&mut candidate).await?;
        if is_kept {
            self.script = candidate;
        }
        Ok(is_kept)
    }
}

fn pointers(parent: &str, body: &Value) -> Vec<String> {
    let children = body.pointer(parent).map(children).unwrap_or_default();
    children.iter().map(|(key, _)| child_pointer(parent, key)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_what_the_cause_needs_is_left() {
        let text =
            "object /api/v1/nodes a\ncreate {\"a\":[1,2,3],\"b\":{\"c\":1}}\ndelete\nget ?pretty=1 as=get\n";
        let shrunk =
            shrink(Script::parse(text).unwrap(), async |script| Ok(script.to_string().contains('2')));
        assert_eq!(shrunk.await.unwrap().to_string(), "object /api/v1/nodes a\ncreate {\"a\":[2]}\nget\n");
    }
}
