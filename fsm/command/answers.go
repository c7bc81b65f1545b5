package command

import (
	"encoding/binary"
	"math"
	"strconv"
)

// A logged script cannot ask a node for anything, because each node would give another reply. The proposing node
// therefore puts its replies into the entry (docs/adr/0048):
//
//	answers ANSWERS [as USER] COMMAND...
const callAnswers = "answers"

// CallCacheScript is the internal command "cachescript SOURCE". It caches a script as EVAL does, without running it.
const CallCacheScript = "cachescript"

// WithAnswers prefixes the arguments of a script's call with encoded Answers.
func WithAnswers(answers []byte, args [][]byte) [][]byte {
	return append([][]byte{[]byte(callAnswers), answers}, args...)
}

// CutAnswers removes the prefix that WithAnswers added, if there is one.
func CutAnswers(args [][]byte) (answers []byte, call [][]byte) {
	if len(args) < 3 || string(args[0]) != callAnswers {
		return nil, args
	}
	return args[1], args[2:]
}

// Audience is a kind of subscribers. The numbers are stored in logs and must never change.
type Audience int

// The audiences, each of which is counted by name.
const (
	OfChannel Audience = iota
	OfPattern
	OfShardChannel
	// OfMatchingPatterns are the subscribers of all patterns that match a channel.
	OfMatchingPatterns
	audiences
)

// Answers are what a node tells one logged script. The zero value answers nothing.
type Answers struct {
	// Retry is set if the node will propose the script again with the answer that it lacks. The script is then rolled
	// back, and the Following units of the entry, which its client has pipelined behind it, are skipped.
	Retry     bool
	Following int
	// Tentative is set with Retry for a script that is expected only to read. It is also stopped if it cannot start, or
	// takes long before its first write.
	Tentative bool
	// Subscribers has the numbers of subscribers. If Complete is set, it has all but OfMatchingPatterns, and a missing
	// name has none.
	Subscribers [audiences]map[string]int
	Complete    bool
	// DeniesNumSub is set if the script's user may not read Subscribers with PUBSUB.
	DeniesNumSub bool
	// Replies has replies in RESP3, by QuestionKey.
	Replies map[string][]byte
}

// QuestionKey identifies a call in Answers.Replies.
func QuestionKey(args [][]byte) string { return string(appendArgs(nil, 0, args)) }

// Count adds to the subscribers of a name.
func (a *Answers) Count(of Audience, name string, n int) {
	if a.Subscribers[of] == nil {
		a.Subscribers[of] = map[string]int{}
	}
	a.Subscribers[of][name] += n
}

// SetReply records a reply.
func (a *Answers) SetReply(key string, reply []byte) {
	if a.Replies == nil {
		a.Replies = map[string][]byte{}
	}
	a.Replies[key] = reply
}

// Answers are encoded as
//
//	flags  following  { tag  name  value }*
//
// with unsigned varints, and strings that start with their length. The tag is an Audience, whose value is a decimal
// number, or tagReply.
const (
	answersRetry = 1 << iota
	answersComplete
	answersDenyNumSub
	answersTentative

	tagReply = uint64(audiences)
)

// Encode returns the stored form. Its order is arbitrary, so only a proposing node may call it.
func (a *Answers) Encode() []byte {
	flags := uint64(0)
	bits := [...]bool{
		answersRetry: a.Retry, answersComplete: a.Complete, answersDenyNumSub: a.DeniesNumSub, answersTentative: a.Tentative,
	}
	for flag, set := range bits {
		if set {
			flags |= uint64(flag)
		}
	}
	b := binary.AppendUvarint(binary.AppendUvarint(nil, flags), uint64(a.Following))
	record := func(tag uint64, name string, value []byte) {
		b = appendBytes(appendBytes(binary.AppendUvarint(b, tag), []byte(name)), value)
	}
	for of, counts := range a.Subscribers {
		for name, n := range counts {
			record(uint64(of), name, []byte(strconv.Itoa(n)))
		}
	}
	for key, reply := range a.Replies {
		record(tagReply, key, reply)
	}
	return b
}

// DecodeAnswers decodes the result of Encode, to which its replies point. Malformed input answers nothing.
func DecodeAnswers(b []byte) *Answers {
	r := UnitReader{body: b}
	flags := r.uvarint()
	a := &Answers{
		Retry: flags&answersRetry != 0, Complete: flags&answersComplete != 0, Tentative: flags&answersTentative != 0,
		DeniesNumSub: flags&answersDenyNumSub != 0, Following: int(min(r.uvarint(), math.MaxInt32)),
	}
	for r.err == nil && r.at < len(b) {
		tag, name, value := r.uvarint(), string(r.bytes()), r.bytes()
		if n, isCount := ParseInt(value); tag < tagReply && isCount {
			a.Count(Audience(tag), name, int(n))
		} else if tag == tagReply {
			a.SetReply(name, value)
		}
	}
	if r.err != nil {
		return &Answers{}
	}
	return a
}

// Asker is a Reply whose node wants to know what its logged scripts ask for in vain.
type Asker interface {
	Reply
	// Unanswered reports the question that a script found no answer to. If stopped is set, the script has been rolled
	// back as Answers.Retry allows, and it ends its call without a reply. The arguments must not be retained.
	// question is nil if a tentative script was stopped for another reason.
	Unanswered(script *Call, question [][]byte, stopped bool)
}

// These are Redis's errors for a redis.call that is rejected. A node gives them as answers too.
const (
	ErrScriptUnknown  = "ERR Unknown Redis command called from script"
	ErrScriptArity    = "ERR Wrong number of args calling Redis command from script"
	ErrScriptNoScript = "ERR This Redis command is not allowed from script"
	ErrScriptDenied   = "ERR The user executing the script can't run this command or subcommand"
)

// NumSub recognizes PUBSUB NUMSUB and PUBSUB SHARDNUMSUB, which Answers.Subscribers can answer.
func NumSub(args [][]byte) (of Audience, channels [][]byte, ok bool) {
	switch {
	case len(args) < 2 || !IsWord(args[0], "pubsub"):
		return 0, nil, false
	case IsWord(args[1], "shardnumsub"):
		return OfShardChannel, args[2:], true
	}
	return OfChannel, args[2:], IsWord(args[1], "numsub")
}
