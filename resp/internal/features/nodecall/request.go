package nodecall

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
)

// Request is what one script wants to know of a node.
type Request struct {
	Questions [][][]byte
	// CensusNames asks for all subscriptions instead of those in Questions, if there are fewer than that many names.
	CensusNames int
}

// Encode returns the form in which a request travels between nodes: CensusNames as a uvarint, then a unit for each
// question.
func (q Request) Encode() []byte {
	b := binary.AppendUvarint(nil, uint64(q.CensusNames))
	for _, question := range q.Questions {
		b = command.AppendCall(b, 0, question)
	}
	return b
}

var errMalformed = errors.New("the questions of a script are malformed")

// DecodeRequest decodes the result of Encode.
func DecodeRequest(b []byte) (q Request, err error) {
	names, n := binary.Uvarint(b)
	if n <= 0 {
		return q, errMalformed
	}
	q.CensusNames = int(min(names, CensusLarge))
	var r command.UnitReader
	r.Reset(b[n:])
	for u := r.Next(); u != nil; u = r.Next() {
		if u.Txn || len(u.Calls[0].Args) == 0 {
			return q, errMalformed
		}
		q.Questions = append(q.Questions, slices.Clone(u.Calls[0].Args))
	}
	return q, r.Err()
}

const (
	// CensusSmall is a number of names that take little room in an entry. CensusLarge is the most that a script gets.
	CensusSmall = 16
	CensusLarge = 50_000
	// censusNameBytes is the average size that the names of a census may have.
	censusNameBytes = 256
	// censusBytesMax keeps a census within one message between nodes.
	censusBytesMax = 2 << 20
)

var audiences = [pubsub.Kinds]command.Audience{
	pubsub.Channel: command.OfChannel, pubsub.Pattern: command.OfPattern, pubsub.ShardChannel: command.OfShardChannel,
}

// Answer answers a request. run returns the reply to a question that is not for numbers of subscribers.
func (q Request) Answer(hub pubsub.Counter, run func(question [][]byte) []byte) *command.Answers {
	a := &command.Answers{}
	room := min(q.CensusNames*censusNameBytes, censusBytesMax)
	a.Complete = hub.Census(q.CensusNames-1, func(k pubsub.Kind, name string, subscribers int) {
		if room -= len(name) + 8; room >= 0 {
			a.Count(audiences[k], name, subscribers)
		}
	})
	if room < 0 {
		a = &command.Answers{}
	}
	for _, question := range q.Questions {
		if !Counts(question) {
			a.SetReply(command.QuestionKey(question), run(question))
		} else if !a.Complete {
			count(a, hub, question)
		}
	}
	return a
}

// count adds the subscribers of the channels that a question names.
func count(a *command.Answers, hub pubsub.Counter, question [][]byte) {
	of, channels, numSub := command.NumSub(question)
	if !numSub {
		channels = question[1:min(2, len(question))]
		if command.IsWord(question[0], "spublish") {
			of = command.OfShardChannel
		}
	}
	for _, channel := range channels {
		name := string(channel)
		switch _, known := a.Subscribers[of][name]; {
		case known:
		case of == command.OfShardChannel:
			a.Count(of, name, hub.Subscribers(pubsub.ShardChannel, name))
		default:
			a.Count(of, name, hub.Subscribers(pubsub.Channel, name))
			a.Count(command.OfMatchingPatterns, name, hub.Matching(name))
		}
	}
}

// AddSubscribers adds the subscribers of followers to the leader's answers to q.
func (q Request) AddSubscribers(leaders *command.Answers, hub pubsub.Counter) {
	if !leaders.Complete {
		q.CensusNames = 0
	}
	AddCounts(leaders, q.Answer(hub, func([][]byte) []byte { return nil }))
}

// AddCounts adds the subscribers in more to those in sum. Both answer the same request, and both may be changed.
func AddCounts(sum, more *command.Answers) {
	if sum.Complete && !more.Complete {
		narrow(sum, more)
	} else if more.Complete && !sum.Complete {
		narrow(more, sum)
	}
	for of, counts := range more.Subscribers {
		for name, n := range counts {
			sum.Count(command.Audience(of), name, n)
		}
	}
}

// narrow reduces a census to the channels that partial has, since only their sums can be known.
func narrow(census, partial *command.Answers) {
	for _, of := range []command.Audience{command.OfChannel, command.OfShardChannel} {
		asked := map[string]int{}
		for name := range partial.Subscribers[of] {
			asked[name] = census.Subscribers[of][name]
		}
		census.Subscribers[of] = asked
	}
	census.Complete = false
}
