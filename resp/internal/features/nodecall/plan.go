// Package nodecall foresees what a logged script will ask its node, so that the answers can travel in its log entry
// (docs/adr/0048). A question is a call of a command that the state machine cannot answer, such as INFO, or the first
// two arguments of a PUBLISH whose result is used.
//
// A wrong guess changes no result: a needless answer is ignored, and a script that lacks one runs again. Plans are
// immutable, so any goroutine may use them.
package nodecall

import (
	"bytes"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Plan is what is known about the questions of one script or function. A nil Plan means that it has none.
type Plan struct {
	// sites are the calls in the source that may be questions.
	sites []site
	// named is set if the source has the name of a node's command as a string.
	named bool
	// learned are the questions that the script has asked, the newest last.
	learned []template
}

// site is a call in a source. args is cut at the first argument that cannot be foreseen, and open is set if there is
// one. used is set unless the call is a statement.
type site struct {
	args       template
	open, used bool
}

// template describes a question in terms of a script's own arguments. Each of its arguments is a concatenation.
type template [][]piece

// piece is text, or with a positive number an element of KEYS or ARGV.
type piece struct {
	text     string
	key, arg int
}

const (
	learnedMax = 16
	// learnedBytesMax is the size of the largest question that is remembered.
	learnedBytesMax = 1 << 10
)

// IsPublish reports whether a command's name is that of PUBLISH or SPUBLISH.
func IsPublish(name []byte) bool {
	return command.IsWord(name, "publish") || command.IsWord(name, "spublish")
}

// IsWait reports whether a command's name is that of WAIT or WAITAOF. They are not among nodeCommands, because the
// scripts of job queues are full of the word "wait", and must not be taken to ask the node.
func IsWait(name []byte) bool {
	return command.IsWord(name, "wait") || command.IsWord(name, "waitaof")
}

// nodeCommands are the commands of which a node answers at least some calls.
var nodeCommands = strings.Fields(`info pubsub cluster command memory lastsave slowlog commandlog lolwut asking readonly
	readwrite acl client config latency module hotkeys`)

// IsNodeCommand reports whether a name is that of a command that a script may ask the node for.
func IsNodeCommand(name []byte) bool {
	return slices.ContainsFunc(nodeCommands, func(c string) bool {
		return len(c) == len(name) && command.IsWord(name, c)
	})
}

// asks reports whether a call that begins with these arguments can be a question.
func (s *site) asks(args [][]byte) bool {
	if len(args) > 1 && command.IsWord(args[0], "memory") && command.IsWord(args[1], "usage") {
		return false
	}
	return IsNodeCommand(args[0]) || s.used && IsPublish(args[0])
}

// input holds the KEYS and ARGV of a call.
type input struct{ keys, args [][]byte }

// inputOf splits a call of EVAL, FCALL or their like.
func inputOf(call [][]byte) input {
	n, _ := command.ParseInt(call[2])
	n = min(max(n, 0), int64(len(call)-3))
	return input{call[3 : 3+n], call[3+n:]}
}

// fill returns the arguments that a template stands for.
func (t template) fill(in input) [][]byte {
	args := make([][]byte, len(t))
	for i, pieces := range t {
		for _, p := range pieces {
			switch {
			case p.key > 0 && p.key <= len(in.keys):
				args[i] = append(args[i], in.keys[p.key-1]...)
			case p.arg > 0 && p.arg <= len(in.args):
				args[i] = append(args[i], in.args[p.arg-1]...)
			default:
				args[i] = append(args[i], p.text...)
			}
		}
	}
	return args
}

// MayAsk reports whether a call of the script may have questions.
func (p *Plan) MayAsk(call [][]byte) bool {
	if p == nil {
		return false
	}
	in := inputOf(call)
	return len(p.learned) > 0 || slices.ContainsFunc(p.sites, func(s site) bool {
		if len(s.args) > 0 {
			name := s.args[:1].fill(in)
			return s.asks(name) || IsWait(name[0])
		}
		return s.used || p.named || s.inArgs(in) >= 0
	})
}

// inArgs returns the index of the first element of ARGV that names a question, or -1.
func (s *site) inArgs(in input) int {
	return slices.IndexFunc(in.args, func(arg []byte) bool { return s.asks([][]byte{arg}) })
}

// Expected returns the questions that earlier calls of the script suggest, and the PUBLISH calls in its source.
func (p *Plan) Expected(call [][]byte) (questions [][][]byte) {
	if p == nil {
		return nil
	}
	in := inputOf(call)
	for _, t := range p.learned {
		questions = append(questions, t.fill(in))
	}
	for _, s := range p.sites {
		if len(s.args) < 2 || !s.used {
			continue
		}
		if args := s.args[:2].fill(in); IsPublish(args[0]) {
			questions = append(questions, args)
		}
	}
	return questions
}

// Possible returns all questions that can be foreseen, for a call that cannot be retried. anyChannel is set if the
// script may also count the subscribers of other channels.
func (p *Plan) Possible(call [][]byte) (questions [][][]byte, anyChannel bool) {
	if !p.MayAsk(call) {
		return nil, false
	}
	in := inputOf(call)
	questions = p.Expected(call)
	anyChannel = slices.ContainsFunc(questions[:len(p.learned)], Counts)
	for _, s := range p.sites {
		args := s.args.fill(in)
		if len(args) == 0 { // The commonest such call is redis.call(unpack(ARGV)).
			i := s.inArgs(in)
			if i >= 0 {
				questions = append(questions, in.args[i:])
			}
			anyChannel = anyChannel || s.used && (p.named || i >= 0)
			continue
		}
		switch {
		case !s.asks(args):
		case IsPublish(args[0]) && len(args) > 1: // It is expected.
		case !s.open:
			questions = append(questions, args)
		case IsPublish(args[0]), command.IsWord(args[0], "pubsub"):
			anyChannel = true
		}
	}
	return questions, anyChannel
}

// Counts reports whether a question is for numbers of subscribers.
func Counts(question [][]byte) bool {
	_, _, numSub := command.NumSub(question)
	return numSub || IsPublish(question[0])
}

// Learn returns a plan that also expects the question that a call has asked.
func (p *Plan) Learn(call, question [][]byte) *Plan {
	next, size := Plan{}, 0
	if p != nil {
		next = *p
	}
	t, in := make(template, len(question)), inputOf(call)
	for i, arg := range question {
		if size += len(arg) + 1; size > learnedBytesMax {
			return p
		}
		t[i] = []piece{{text: string(arg)}}
		if i > 0 && !(i == 1 && IsNodeCommand(question[0])) { // These two select the command.
			t[i] = generalize(arg, in)
		}
	}
	if slices.ContainsFunc(next.learned, func(o template) bool { return slices.EqualFunc(o, t, slices.Equal) }) {
		return p
	}
	next.learned = append(slices.Clone(next.learned[max(0, len(next.learned)+1-learnedMax):]), t)
	return &next
}

// generalize describes text by the longest of the script's arguments that it contains.
func generalize(text []byte, in input) []piece {
	best, longest := []piece{{text: string(text)}}, 0
	try := func(value []byte, p piece) {
		if before, after, found := bytes.Cut(text, value); found && len(value) > longest {
			best, longest = []piece{{text: string(before)}, p, {text: string(after)}}, len(value)
		}
	}
	for i, key := range in.keys {
		try(key, piece{key: i + 1})
	}
	for i, arg := range in.args {
		try(arg, piece{arg: i + 1})
	}
	return best
}
