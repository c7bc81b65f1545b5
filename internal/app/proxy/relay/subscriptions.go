package relay

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// A subscriber goes on at another node without missing a message (docs/adr/0097). A node puts marks between the
// messages, which the Session keeps from the application. The last mark says up to which position in the log the
// subscriber has come. When the node is lost, the subscriptions are interrupted. The Session then connects to another
// node, even if no command waits, and asks it to resume them from that position. If no node can, they are broken, and
// the Router has the application's connection closed.

// trail is what a Session needs to resume the subscriptions of one upstream.
type trail struct {
	// names has the same indexes as state.subscribed. nameBytes is about its memory.
	names     [3]map[string]struct{}
	nameBytes int
	// cluster is the id of the cluster whose log the position refers to. A recovered cluster has another id.
	cluster string
	// position is empty until a node has told one, which it does only once the cluster's upgrade is final.
	position []byte
	// received counts the messages since the position, and digest is their link.DigestMessage.
	received int
	digest   uint64

	stage trailStage
	// giveUpAt is when interrupted subscriptions count as broken. It is zero until watchSubscriptions has seen them.
	giveUpAt time.Time
	// gaps counts the nodes that lacked the messages since the interruption.
	gaps int
}

type trailStage uint8

const (
	flowing trailStage = iota
	interrupted
	broken
)

const (
	// nameOverheadBytes is about the memory of an entry in trail.names, besides its text.
	nameOverheadBytes = 48
	// A message counts only the subscribers that are connected when it is published. So on a new connection, a write that
	// may publish waits up to publisherWaitMax for interrupted subscribers, and looks again after each publisherPause.
	publisherWaitMax = 100 * time.Millisecond
	publisherPause   = 2 * time.Millisecond
	// invalidationChannel brings the invalidations of CLIENT TRACKING with REDIRECT. They end with the node, and the
	// end of the connection is what makes the library empty its cache.
	invalidationChannel = "__redis__:invalidate"
)

var marksCommand = respclient.AppendCommand(nil, "REDOUBT", "LINK", "MARKS")

// Resumable reports whether the application's subscriptions at the Session's upstream would outlive their node.
func (s *Session) Resumable() bool {
	t := s.trail
	if t == nil || len(t.position) == 0 || t.stage == broken {
		return false
	}
	_, getsInvalidations := t.names[channels][invalidationChannel]
	return !getsInvalidations
}

// Interrupted reports whether the Session is looking for a node that resumes the application's subscriptions.
func (s *Session) Interrupted() bool { return s.trail != nil && s.trail.stage == interrupted }

// MissesMessages reports whether the Session has given up resuming. The caller must have the application's connection
// closed.
func (s *Session) MissesMessages() bool { return s.trail != nil && s.trail.stage == broken }

// endsWithNode is state.endsWithNode, except for a subscriber that can be resumed.
func (s *Session) endsWithNode() bool {
	return s.state.subscribes() && !s.Resumable() || s.state.cacheEndsWithNode()
}

// prepareSubscription is called before a command such as SUBSCRIBE is sent. It returns the command to send. If an
// earlier node has confirmed some of the names, those are left out, so that each is confirmed once.
func (s *Session) prepareSubscription(command []byte) []byte {
	if s.node.cluster != "" && !s.node.marks {
		s.node.marks = true
		s.ask(askIgnored, marksCommand)
	}
	if s.node.marks && !s.state.subscribes() {
		s.trail = &trail{cluster: s.node.cluster}
	}
	args := argsOf(command)
	if len(args) > 1 && s.wait.confirmed > 0 {
		args = slices.Delete(args, 1, 1+s.wait.confirmed)
		command = respclient.AppendCommand(nil, args...)
	}
	s.trip.confirmations = len(args) - 1
	return command
}

// noteName records the confirmation of a command such as SUBSCRIBE.
func (s *Session) noteName(command string, confirmation []byte) {
	s.wait.confirmed++
	t := s.trail
	if t == nil {
		return
	}
	sort := channels
	switch command {
	case "psubscribe", "punsubscribe":
		sort = patterns
	case "ssubscribe", "sunsubscribe":
		sort = shardChannels
	}
	if t.names[sort] == nil {
		t.names[sort] = make(map[string]struct{})
	}
	names, name := t.names[sort], textOf(respscan.Elements(confirmation)[1])
	before := len(names)
	if strings.HasSuffix(command, "unsubscribe") {
		delete(names, name)
	} else {
		names[name] = struct{}{}
	}
	t.nameBytes += (len(names) - before) * (len(name) + nameOverheadBytes)
}

func (t *trail) memory() int {
	if t == nil {
		return 0
	}
	return t.nameBytes
}

// takeMark handles a reply if it is a mark, and reports whether it is.
func (s *Session) takeMark(now time.Time, reply []byte) bool {
	text, isMark := bytes.CutPrefix(reply, []byte(link.MarkPrefix))
	if !isMark {
		return false
	}
	switch text = text[:len(text)-len("\r\n")]; {
	case string(text) == link.MarkAside:
		s.node.aside = true
	case string(text) == link.MarkLeave && !s.endsWithNode():
		s.fail(now, Abandoned, nil)
	case string(text) == link.MarkLeave:
		s.forgetTrail() // The node closes the connection, and the application is then closed too.
	case s.trail != nil:
		s.trail.position = append(s.trail.position[:0], text...)
		s.trail.received, s.trail.digest = 0, 0
	}
	return true
}

// countMessage is called for each push that goes to the application.
func (s *Session) countMessage(push []byte) {
	switch t := s.trail; {
	case t == nil || !isPublished(push):
	case s.node.aside:
		s.node.aside = false
	default:
		t.received++
		t.digest = link.DigestMessage(t.digest, push)
	}
}

// isPublished reports whether an array or push is a message of a channel, a pattern or a shard channel.
func isPublished(reply []byte) bool {
	for _, start := range [...]string{"3\r\n$7\r\nmessage\r", "4\r\n$8\r\npmessage\r", "3\r\n$8\r\nsmessage\r"} {
		if bytes.HasPrefix(reply[1:], []byte(start)) {
			return true
		}
	}
	return false
}

// interruptSubscriptions is called whenever the Session leaves a node.
func (s *Session) interruptSubscriptions() {
	switch {
	case s.MissesMessages():
	case s.state.subscribes() && s.Resumable() && s.end.stage < dismissed:
		s.setTrailStage(interrupted)
	default:
		s.forgetTrail()
	}
}

func (s *Session) forgetTrail() {
	if s.trail != nil {
		s.setTrailStage(flowing)
		s.trail = nil
	}
}

// setTrailStage keeps the shard's count of interrupted subscribers right.
func (s *Session) setTrailStage(stage trailStage) {
	switch t := s.trail; {
	case t.stage == stage:
		return
	case stage == interrupted:
		s.shard.interrupted.Add(1)
	case t.stage == interrupted:
		s.shard.interrupted.Add(-1)
	}
	s.trail.stage, s.trail.giveUpAt, s.trail.gaps = stage, time.Time{}, 0
}

// watchSubscriptions is called after each event. It looks for a node while subscriptions are interrupted.
func (s *Session) watchSubscriptions(now time.Time) {
	if !s.Interrupted() {
		return
	}
	if s.trail.giveUpAt.IsZero() {
		s.trail.giveUpAt = now.Add(link.ResumeTime)
	}
	if !now.Before(s.trail.giveUpAt) {
		s.breakSubscriptions(now, "no node could serve it in time")
	} else if s.phase == detached && s.end.stage == serving {
		s.connect()
	}
}

func (s *Session) resumeDeadline() time.Time {
	if !s.Interrupted() {
		return time.Time{}
	}
	return s.trail.giveUpAt
}

// resumeTurn is added to Route.Turn, so that each node is asked for the messages that another one lacks.
func (s *Session) resumeTurn() int {
	if s.trail == nil {
		return 0
	}
	return s.trail.gaps
}

// resumeSubscriptions is called when a new node has been sent the application's profile.
func (s *Session) resumeSubscriptions(now time.Time, hello *link.Hello) {
	s.node.greeted = now
	if hello != nil && hello.Resumes {
		s.node.cluster = hello.Cluster
	}
	if !s.Interrupted() {
		return
	}
	t := s.trail
	if s.node.cluster != t.cluster {
		s.breakSubscriptions(now, "the cluster was recovered")
		return
	}
	args := []string{
		"REDOUBT", "LINK", "RESUME", string(t.position), strconv.Itoa(t.received), strconv.FormatUint(t.digest, 10),
		strconv.Itoa(len(t.names[channels])), strconv.Itoa(len(t.names[patterns])),
	}
	for _, names := range t.names {
		args = append(args, slices.Sorted(maps.Keys(names))...)
	}
	s.node.marks = true
	s.ask(askResume, respclient.AppendCommand(nil, args...))
}

// takeResumption handles the reply to RESUME.
func (s *Session) takeResumption(now time.Time, reply []byte) {
	switch {
	case !isError(reply):
		s.setTrailStage(flowing)
		s.idleFailures = 0
		s.shared.Counters.Resumed.Add(1)
	case isErrorText(reply, link.ErrGap) && s.trail.gaps < turnsMax:
		s.trail.gaps++
		s.disconnect()
	case isErrorText(reply, link.ErrGap), Lasting(textOf(reply)):
		s.breakSubscriptions(now, textOf(reply))
	default:
		s.fail(now, Abandoned, nil)
	}
}

func (s *Session) breakSubscriptions(now time.Time, why string) {
	s.setTrailStage(broken)
	s.disconnect()
	total := s.shared.Counters.NotResumed.Add(1)
	if s.shared.resumeLog.allows(now) {
		s.shared.Log.Warn("closing a subscriber that would miss messages",
			"client", cmp.Or(s.client.Addr, "local"), "cause", why, "total", total)
	}
}

// headNeedsLostSubscriptions reports whether the application's subscriptions are broken, and the head
// command would get another reply from a node that does not have them.
func (s *Session) headNeedsLostSubscriptions() bool {
	return s.MissesMessages() && (s.state.onlySubscribes() || s.in.calls()[0].kind == kindSubscription)
}

// headAwaitsResumption reports whether the head command waits for as long as the interrupted subscriptions do. Those
// are the commands that a mere subscriber sends. They change no data, so it does no harm if the library times out
// first.
func (s *Session) headAwaitsResumption() bool {
	if !s.Interrupted() || s.end.stage != serving || s.trip.risk == inDoubt || len(s.in.calls()) == 0 {
		return false
	}
	head := s.in.calls()[0]
	return head.kind == kindSubscription || head.is("ping") && !s.state.txn.open
}

// keepsSubscriber reports whether a command that is given up should get an error, because closing the connection would
// end subscriptions that can go on.
func (s *Session) keepsSubscriber() bool {
	goesOn := func(s *Session) bool { return s.Subscribes() && s.Resumable() }
	return s.end.stage == serving && s.in.calls()[0].kind != kindSubscription &&
		(goesOn(s) || slices.ContainsFunc(s.helpers, goesOn))
}

// wouldMissSubscribers reports whether the head command may publish, and should let interrupted subscribers go first.
func (s *Session) wouldMissSubscribers(now time.Time) bool {
	return s.in.place == WithListeners && s.in.writes > 0 && s.shard.interrupted.Load() > 0 &&
		now.Sub(s.node.greeted) < publisherWaitMax
}
