//! The order of a campaign's runs: the seeds of one scenario after the other, or of all in turns.

use crate::Seed;
use crate::campaign::{Shard, Weight};

/// One seed to be run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Task {
    /// The task's position in the queue.
    pub(crate) number: u64,
    /// The index of the task's batch.
    pub(crate) batch: usize,
    /// The number of the batch's runs before this one, earlier campaigns included.
    pub(crate) index: u64,
    pub(crate) seed: Seed,
}

/// The runs that are left. The number of seeds that each scenario has had tells which seeds they
/// were, so a campaign can be resumed from these numbers alone.
#[derive(Clone, Debug)]
pub(crate) struct Queue {
    from: Seed,
    shard: Shard,
    order: Order,
    turns: Vec<BatchProgress>,
    handed_out: u64,
}

/// The order in which scenarios get their seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    /// One after the other: the result of a scenario can be reported as soon as it is done.
    OneByOne,
    /// The scenario with the fewest runs for its weight is next, so each has its share when the
    /// time runs out.
    InTurns,
}

/// The progress of one batch.
#[derive(Clone, Debug)]
struct BatchProgress {
    /// The number of its seeds in this shard that were handed out, now or earlier.
    done: u64,
    /// The number of all its seeds in this shard; `u64::MAX` without an end.
    share: u64,
    weight: Weight,
}

impl Queue {
    /// Of the `seeds` of each batch, `done` were run earlier.
    pub(crate) fn new(
        seeds: &[u64],
        from: Seed,
        shard: Shard,
        order: Order,
        done: impl IntoIterator<Item = u64>,
    ) -> Queue {
        let turn = |(seeds, done): (&u64, u64)| BatchProgress {
            done,
            share: shard.share(*seeds),
            weight: Weight::default(),
        };
        let turns = seeds.iter().zip(done).map(turn).collect();
        Queue { from, shard, order, turns, handed_out: 0 }
    }

    /// The same queue with a weight for each batch. Otherwise all weigh the same.
    pub(crate) fn weighted(mut self, weights: impl Iterator<Item = Weight>) -> Queue {
        self.turns.iter_mut().zip(weights).for_each(|(turn, weight)| turn.weight = weight);
        self
    }

    /// How many tasks are left; `None` without an end.
    pub(crate) fn left(&self) -> Option<u64> {
        if self.turns.iter().any(|turn| turn.share == u64::MAX) {
            return None;
        }
        let left = self.turns.iter().map(|turn| turn.share.saturating_sub(turn.done));
        Some(left.fold(0, u64::saturating_add))
    }

    pub(crate) fn next(&mut self) -> Option<Task> {
        let mut unfinished = self.turns.iter_mut().enumerate().filter(|(_, it)| it.done < it.share);
        let (batch, turn) = match self.order {
            Order::OneByOne => unfinished.next(),
            Order::InTurns => unfinished.min_by_key(|(_, turn)| turn.weight.turn(turn.done)),
        }?;
        let (index, seed) = (turn.done, self.shard.seed(self.from, turn.done));
        let task = Task { number: self.handed_out, batch, index, seed };
        self.handed_out += 1;
        turn.done += 1;
        Some(task)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue(seeds: &[u64], from: u64, shard: Shard) -> Queue {
        Queue::new(seeds, Seed(from), shard, Order::InTurns, vec![0; seeds.len()])
    }

    fn all(mut queue: Queue) -> Vec<(usize, u64)> {
        std::iter::from_fn(|| queue.next()).map(|task| (task.batch, task.seed.0)).collect()
    }

    #[test]
    fn scenarios_take_turns_and_each_gets_its_number_of_seeds() {
        let queue = queue(&[1, 3, 0], 7, Shard::WHOLE);
        assert_eq!(queue.left(), Some(4));
        assert_eq!(all(queue), [(0, 7), (1, 7), (1, 8), (1, 9)]);
        assert_eq!(all(Queue::new(&[], Seed(0), Shard::WHOLE, Order::InTurns, [])), []);
    }

    #[test]
    fn a_heavier_scenario_gets_more_turns() {
        let weights = [1, 2].map(|weight| Weight::Fixed(weight.try_into().unwrap()));
        let queue = queue(&[2, 4], 1, Shard::WHOLE).weighted(weights.into_iter());
        assert_eq!(all(queue), [(0, 1), (1, 1), (1, 2), (0, 2), (1, 3), (1, 4)]);
    }

    #[test]
    fn a_queue_in_order_of_scenarios_skips_the_seeds_that_were_run_in_turns() {
        let done = vec![1, 1, 0];
        let rest = Queue::new(&[2, 3, 1], Seed(7), Shard::WHOLE, Order::OneByOne, done);
        assert_eq!(all(rest), [(0, 8), (1, 8), (1, 9), (2, 7)]);
    }

    #[test]
    fn a_resumed_queue_gives_exactly_the_tasks_that_are_left() {
        let shard = "2/3".parse().expect("it is one");
        let seeds = [9, 4, 11];
        let whole = all(queue(&seeds, 1, shard));
        for stop in 0..=whole.len() {
            let done = [0, 1, 2].map(|batch| {
                whole[..stop].iter().filter(|(index, _)| *index == batch).count() as u64
            });
            let rest = Queue::new(&seeds, Seed(1), shard, Order::InTurns, done);
            assert_eq!(rest.left(), Some((whole.len() - stop) as u64));
            assert_eq!(all(rest), whole[stop..]);
        }
    }

    #[test]
    fn shards_divide_the_seeds_without_overlap() {
        let mut together = Vec::new();
        for number in 1..=3 {
            let shard = format!("{number}/3").parse().expect("it is one");
            let queue = queue(&[5, 7], u64::MAX, shard);
            let planned = queue.left();
            let part = all(queue);
            assert_eq!(Some(part.len() as u64), planned);
            together.extend(part);
        }
        together.sort_unstable();
        let mut whole = all(queue(&[5, 7], u64::MAX, Shard::WHOLE));
        whole.sort_unstable();
        assert_eq!(together, whole);
    }

    #[test]
    fn an_endless_batch_has_no_number_of_tasks_left() {
        let mut queue = queue(&[u64::MAX], 0, "1/2".parse().expect("it is one"));
        assert_eq!(queue.left(), None);
        assert_eq!(queue.next().map(|task| task.seed), Some(Seed(0)));
        assert_eq!(queue.next().map(|task| task.seed), Some(Seed(2)));
        assert_eq!(queue.left(), None);
    }
}
