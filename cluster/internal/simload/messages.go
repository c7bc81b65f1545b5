package simload

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/workloads"
)

// Publisher publishes messages in rounds, each to a channel of its own. In half of the rounds only the leader has a
// subscriber, so that messages may bypass the log (docs/adr/0018). In the others random nodes have one.
//
// Besides what workloads.CheckMessages requires, a subscriber hears every acknowledged message that its node has come
// past, and its node has by then applied what the publisher wrote before. A node may leave a message out only if it has
// first told its server to close the subscribers.
type Publisher struct {
	// Hides is a control: nodes deny that they have subscribers.
	Hides bool
	// Logged and Unlogged count the acknowledged messages. Read them after the last round.
	Logged, Unlogged int

	rounds     int
	mu         sync.Mutex
	subscribed []string // the ids of the nodes with a subscriber
}

// Tune makes a node tell the leader of its subscribers.
func (p *Publisher) Tune(id string, c *cluster.Config) {
	c.HasSubscribers = func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return !p.Hides && slices.Contains(p.subscribed, id)
	}
}

// subscriber listens to one channel at one process.
type subscriber struct {
	member  *simtest.Member
	node    *cluster.Node
	channel string

	mu      sync.Mutex
	heard   []string
	heardAt map[string]uint64 // the node's applied index
	// closedAt is the node's applied index when it had the subscriber closed, or nil.
	closedAt *uint64
}

func (sub *subscriber) close() {
	index := sub.node.Machine().Index()
	sub.mu.Lock()
	defer sub.mu.Unlock()
	if sub.closedAt == nil {
		sub.closedAt = &index
	}
}

func (sub *subscriber) listen(index uint64, events []command.Event) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	for _, e := range events {
		if e.Key == sub.channel && sub.closedAt == nil {
			sub.heard = append(sub.heard, e.Message)
			sub.heardAt[e.Message] = index
		}
	}
}

// sent is a message, with the index of its reply and that of the publisher's last write before it.
type sent struct {
	workloads.Message
	index, after uint64
}

const messagesPerRound = 8

// Round subscribes, publishes and checks. key is one that the shard may write, or "" to write nothing.
func (p *Publisher) Round(s *simtest.Sim, key string) {
	p.rounds++
	channel := fmt.Sprint(s.Members()[0].Host(), "-round", p.rounds)
	subscribers := p.subscribe(s, channel)
	var messages []sent
	var written uint64
	for i := range messagesPerRound {
		if key != "" && s.Rand(4) == 0 {
			if w := anyMember(s).Write("SET", key, channel); w.Outcome == command.Applied {
				written = w.Index
			}
		}
		messages = append(messages, p.publish(anyMember(s), channel, strconv.Itoa(i), written))
		time.Sleep(s.Between(0, 100*time.Millisecond))
	}
	time.Sleep(300 * time.Millisecond) // Followers apply the last entry, and the leader forgets that they had listeners.
	for _, sub := range subscribers {
		for _, v := range sub.check(messages) {
			s.Violation("%s at %s: %s", channel, sub.member.ID, v)
		}
	}
}

// anyMember usually returns the leader.
func anyMember(s *simtest.Sim) *simtest.Member {
	if l := s.Leader(); l != nil && s.Rand(4) != 0 {
		return l
	}
	all := s.Members()
	return all[s.Rand(len(all))]
}

func (p *Publisher) subscribe(s *simtest.Sim, channel string) (subscribers []*subscriber) {
	leader, anywhere := s.Leader(), s.Rand(2) == 0
	var ids []string
	for _, m := range s.Members() {
		if n := m.Node(); n != nil && (m == leader || anywhere && s.Rand(2) == 0) {
			sub := &subscriber{member: m, node: n, channel: channel, heardAt: map[string]uint64{}}
			m.OnSnapshotLoad(sub.close)
			n.Machine().OnEvents(command.EventMessage, sub.listen)
			subscribers, ids = append(subscribers, sub), append(ids, m.ID)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.subscribed = ids
	return subscribers
}

func (p *Publisher) publish(m *simtest.Member, channel, text string, after uint64) sent {
	var before uint64
	if n := m.Node(); n != nil {
		before = n.Machine().Index()
	}
	w := m.Write("PUBLISH", channel, text)
	switch {
	case w.Outcome != command.Applied:
	case w.Index <= before:
		p.Unlogged++
	default:
		p.Logged++
	}
	return sent{workloads.Message{Text: text, Outcome: w.Outcome}, w.Index, after}
}

func (sub *subscriber) check(messages []sent) (violations []string) {
	applied := sub.node.Machine().Index()
	alive := sub.member.Node() == sub.node
	sub.mu.Lock()
	defer sub.mu.Unlock()
	if sub.closedAt != nil {
		applied = *sub.closedAt
	}
	var published []workloads.Message
	for _, m := range messages {
		m.Owed = m.Outcome == command.Applied && alive && applied >= m.index
		published = append(published, m.Message)
		if at, heard := sub.heardAt[m.Text]; heard && at < m.after {
			violations = append(violations, fmt.Sprintf("message %s was heard at entry %d, before the write in %d", m.Text, at, m.after))
		}
	}
	return append(violations, workloads.CheckMessages(published, sub.heard)...)
}
