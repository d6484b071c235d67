//! Counts the messages that a member gets for each write.

use futures::FutureExt;
use futures::channel::mpsc;
use futures::stream::BoxStream;

use super::*;
use crate::consensus::types::{Entry, LeaderId, Payload, Vote};

const LEADER: LeaderId = LeaderId { term: 1, node_id: 1 };

const MEMBER: u64 = 2;
const OTHER: u64 = 3;

fn id(index: u64) -> LogId {
    LogId { leader_id: LEADER, index }
}

struct Link {
    input: mpsc::UnboundedSender<Append>,
    output: BoxStream<'static, Append>,
    followers: Arc<Followers>,
    written: u64,
    /// The member's last index and its commit index.
    member: (u64, u64),
}

impl Link {
    fn in_a_burst() -> Link {
        let members = [1, MEMBER, OTHER]
            .map(|member_id| balsa_wire::store::MemberRecord { member_id, ..Default::default() });
        let table = MemberTable::new(members.to_vec(), Default::default());
        let followers = Arc::new(Followers::new(watch::channel(Arc::new(table)).1));
        drop(followers.clone().coalesce(OTHER, futures::stream::empty()));
        let (input, appends) = mpsc::unbounded();
        let mut link = Link {
            input,
            output: followers.clone().coalesce(MEMBER, appends).boxed(),
            followers,
            written: 0,
            member: (0, 0),
        };
        for _ in 0..APPEND_BURST {
            assert_eq!(link.write(Link::answer), 2, "single writes are never held");
        }
        link
    }

    /// Appends and commits an entry. Returns the number of messages that left.
    fn write(&mut self, before_commit: fn(&Link)) -> usize {
        let sent = self.send(vec![Entry { log_id: id(self.written + 1), payload: Payload::Blank }]);
        self.written += 1;
        before_commit(self);
        sent + self.send(Vec::new())
    }

    fn answer(&self) {
        self.followers.note_answer(MEMBER, Some(id(self.member.0)));
    }

    fn answer_second(&self) {
        self.followers.note_answer(OTHER, Some(id(self.written)));
        self.answer();
    }

    fn send(&mut self, entries: Vec<Entry>) -> usize {
        let (vote, end) = (Vote { leader_id: LEADER, committed: true }, Some(id(self.written)));
        self.input.unbounded_send(Append { vote, prev_log_id: end, entries, leader_commit: end }).unwrap();
        self.deliver()
    }

    fn deliver(&mut self) -> usize {
        let Some(Some(append)) = self.output.next().now_or_never() else { return 0 };
        assert_eq!(index(append.prev_log_id), self.member.0);
        self.member = (self.member.0 + append.entries.len() as u64, index(append.leader_commit));
        1 + self.deliver()
    }

    fn is_current(&self) -> bool {
        self.member == (self.written, self.written)
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_of_the_quorum_gets_each_entry_at_once_in_one_message() {
    let mut link = Link::in_a_burst();
    for _ in 0..10 {
        assert_eq!(link.write(Link::answer), 1);
        assert_eq!(link.member.0, link.written);
    }
    tokio::time::sleep(2 * APPEND_HOLD).await;
    assert_eq!((link.deliver(), link.is_current()), (1, true));
    assert_eq!(link.write(Link::answer), 2, "the burst is over");
}

#[tokio::test(start_paused = true)]
async fn a_spare_member_gets_one_message_per_hold_until_it_is_needed() {
    let mut link = Link::in_a_burst();
    assert_eq!([(); 4].map(|()| link.write(Link::answer_second)), [1, 0, 0, 0]);
    tokio::time::sleep(APPEND_HOLD / 2).await;
    assert_eq!(link.write(|_| {}), 0);
    tokio::time::sleep(APPEND_HOLD / 2).await;
    assert_eq!((link.deliver(), link.is_current()), (1, true));
    link.answer();
    assert_eq!(link.write(Link::answer), 1, "it has overtaken the other member");
}

#[tokio::test(start_paused = true)]
async fn a_client_of_the_member_never_waits_for_a_held_append() {
    let mut link = Link::in_a_burst();
    assert_eq!([(); 2].map(|()| link.write(Link::answer_second)), [1, 0]);
    link.followers.note_awaited(MEMBER, link.written);
    assert_eq!((link.deliver(), link.is_current()), (1, true));
    link.followers.note_awaited(MEMBER, link.written + 1);
    assert_eq!((link.write(Link::answer_second), link.is_current()), (2, true));
}
