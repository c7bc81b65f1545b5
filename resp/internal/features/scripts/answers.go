package scripts

import (
	"context"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/nodecall"
)

// answersBytesGoal is the size of a proposal's answers from which its scripts get no more censuses.
const answersBytesGoal = 1 << 20

// Learn records that a logged script had a question for which its entry held no answer.
func (n *Node) Learn(script *command.Call, question [][]byte) {
	n.noteScript(script, func(k *knownScript) { k.plan = k.plan.Learn(script.Args, question) })
}

// Sheet collects the answers for the scripts of one proposal.
type Sheet struct {
	node    *Node
	session *session.Session
	known   map[string]*command.Answers // by request
	bytes   int
}

// NewSheet returns an empty Sheet for a client's proposal.
func (n *Node) NewSheet(s *session.Session) *Sheet { return &Sheet{node: n, session: s} }

// Call returns the arguments for the log of a script that can be retried. lacked are the questions at which its earlier
// attempts were stopped, and following is the number of units behind it in the proposal.
func (sh *Sheet) Call(spec *command.Spec, args [][]byte, lacked [][][]byte, following int) ([][]byte, error) {
	k, _ := sh.node.knownScript(spec, args)
	q := retryRequest(k.plan.Expected(args), lacked)
	return sh.attach(sh.node.users.ArgsForLog(sh.session, spec, args), q, len(lacked) < scriptRestartsMax, following)
}

// Txn returns the calls of a transaction for the log. Its scripts cannot be retried, because the commands before them
// stay applied, so they get all answers that their sources suggest.
func (sh *Sheet) Txn(calls []command.Call) (logged []command.Call, err error) {
	logged = slices.Clone(sh.node.users.TxnForLog(sh.session, calls))
	for i := range calls {
		call := &calls[i]
		if call.Spec == nil || !call.Spec.RunsScript() {
			continue
		}
		questions, anyChannel := sh.node.planOf(call).Possible(call.Args)
		q := nodecall.Request{Questions: questions}
		if anyChannel {
			q.CensusNames = nodecall.CensusLarge
		} else if len(questions) == 0 {
			continue
		}
		if logged[i].Args, err = sh.attach(logged[i].Args, q, false, 0); err != nil {
			return nil, err
		}
	}
	return logged, nil
}

// attach returns the arguments of a script's call with the answers to q.
func (sh *Sheet) attach(args [][]byte, q nodecall.Request, retry bool, following int) ([][]byte, error) {
	if sh.bytes > answersBytesGoal {
		q.CensusNames = 0
	}
	key := string(q.Encode())
	a := sh.known[key]
	if a == nil {
		var err error
		if a, err = sh.node.answer(sh.session, q); err != nil {
			return args, err
		}
		if sh.known == nil {
			sh.known = map[string]*command.Answers{}
		}
		sh.known[key] = a
	}
	a.Retry, a.Following = retry, following
	encoded := a.Encode()
	sh.bytes += len(encoded)
	return command.WithAnswers(encoded, args), nil
}

// retryRequest returns the request for a script that can be retried. One that has lacked two counts probably takes its
// channels from the data, so it gets all of them.
func retryRequest(expected, lacked [][][]byte) nodecall.Request {
	q := nodecall.Request{Questions: slices.Concat(expected, lacked)}
	if i := slices.IndexFunc(lacked, nodecall.Counts); i >= 0 && slices.ContainsFunc(lacked[i+1:], nodecall.Counts) {
		q.CensusNames = nodecall.CensusLarge
	} else if slices.ContainsFunc(q.Questions, nodecall.Counts) {
		q.CensusNames = nodecall.CensusSmall
	}
	return q
}

// planOf returns the plan of a script that may never have been tried as a read.
func (n *Node) planOf(call *command.Call) *nodecall.Plan {
	if k, ok := n.knownScript(call.Spec, call.Args); ok {
		return k.plan
	}
	reads := command.ScriptReads{Inspect: true}
	n.backend.View([]command.Call{*call}, command.ReadOptions{Scripts: &reads}, command.Discard)
	if reads.Source != "" {
		n.noteSource(call, reads.Source, false)
	}
	k, _ := n.knownScript(call.Spec, call.Args)
	return k.plan
}

// answer returns the leader's answers, as far as the client's user may have them. A follower adds its own
// subscribers, since a client that writes through it probably subscribes there too.
func (n *Node) answer(s *session.Session, q nodecall.Request) (*command.Answers, error) {
	if len(q.Questions) == 0 && q.CensusNames == 0 {
		return &command.Answers{}, nil
	}
	var denied [][][]byte
	q.Questions = slices.DeleteFunc(slices.Clone(q.Questions), func(question [][]byte) bool {
		deny := !nodecall.IsPublish(question[0]) && n.deniesScript(s, question)
		if deny {
			denied = append(denied, question)
		}
		return deny
	})
	a, err := n.askLeader(s, q)
	if err != nil {
		return nil, err
	}
	n.coverMembers(s, q, a)
	for _, question := range denied {
		a.SetReply(command.QuestionKey(question), errorReply(command.ErrScriptDenied))
	}
	for _, sub := range []string{"numsub", "shardnumsub"} {
		a.DeniesNumSub = a.DeniesNumSub || n.deniesScript(s, [][]byte{[]byte("pubsub"), []byte(sub)})
	}
	for _, question := range q.Questions {
		if _, channels, numSub := command.NumSub(question); numSub && (a.DeniesNumSub || len(channels) == 0) {
			a.SetReply(command.QuestionKey(question), n.replyForScript(s, question))
		}
	}
	return a, nil
}

func (n *Node) deniesScript(s *session.Session, question [][]byte) bool {
	spec, errText := n.lookupForScript(question)
	return errText == "" && !n.users.ScriptMayCall(s, spec, question)
}

func (n *Node) askLeader(s *session.Session, q nodecall.Request) (*command.Answers, error) {
	if !n.backend.Leading() {
		encoded, err := n.backend.AskLeader(s.Ctx, q.Encode())
		if err != nil {
			return nil, err
		}
		if encoded != nil {
			a := command.DecodeAnswers(encoded)
			q.AddSubscribers(a, n.hub)
			return a, nil
		}
	}
	return n.answerHere(s, q), nil
}

// Answer answers the encoded questions of a script that a follower forwards. The follower checks the permissions.
func (n *Node) Answer(ctx context.Context, questions []byte) ([]byte, error) {
	q, err := nodecall.DecodeRequest(questions)
	if err != nil {
		return nil, err
	}
	return n.answerHere(&session.Session{Ctx: ctx, SawLeader: true}, q).Encode(), nil
}

func (n *Node) answerHere(s *session.Session, q nodecall.Request) *command.Answers {
	return q.Answer(n.hub, func(question [][]byte) []byte { return n.replyForScript(s, question) })
}

// lookupForScript finds one of the node's commands, or returns the error that a script gets for it.
func (n *Node) lookupForScript(args [][]byte) (spec *command.Spec, errText string) {
	switch spec = n.table.Lookup(args); {
	case spec == nil, len(spec.Subcommands) > 0 && len(args) > 1:
		return nil, command.ErrScriptUnknown
	case !spec.ArityOK(len(args)):
		return nil, command.ErrScriptArity
	case nodecall.IsWait(args[0]):
	case spec.Is(command.NoScript), spec.InFSM(), !n.commands.Handles(spec), !nodecall.IsNodeCommand(args[0]):
		return nil, command.ErrScriptNoScript
	}
	return spec, ""
}

// replyForScript returns the encoded reply to a question.
func (n *Node) replyForScript(s *session.Session, question [][]byte) []byte {
	spec, errText := n.lookupForScript(question)
	if errText != "" {
		return errorReply(errText)
	}
	return n.commands.Run(s, command.Call{Spec: spec, Args: question, DB: s.DB})
}

func errorReply(text string) []byte { return []byte("-" + text + "\r\n") }
