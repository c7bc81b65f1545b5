package resp

import (
	"context"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/nodecall"
)

// A logged script gets what only a node knows from its entry: docs/adr/0048-answers-in-the-entry.md.

const (
	// askingCallsMax limits the calls of a batch with answers, because those behind a stopped script are logged again.
	askingCallsMax = 64
	// answersBytesGoal is the size of a proposal's answers from which its scripts get no more censuses.
	answersBytesGoal = 1 << 20
)

// askingState belongs to the connection's owner, or to the applying goroutine while the owner waits for a proposal.
type askingState struct {
	// next is set if the script that tryAsRead saw last may have questions.
	next bool
	// lacking is the question at which a script was stopped, and stoppedAt the number of calls before that script.
	lacking   [][]byte
	stoppedAt int
}

// leaderAsker is a Backend that can forward writes.
type leaderAsker interface {
	// AskLeader returns what Server.AnswerScript returns on the leader, or nil if this node leads.
	AskLeader(ctx context.Context, questions []byte) ([]byte, error)
}

func (s *Server) logsAnswers() bool { return s.backend.Level() >= command.LevelAnswers }

// noteUnanswered is wire.Writer.OnUnanswered.
func (c *conn) noteUnanswered(script *command.Call, question [][]byte, stopped bool, ended int) {
	c.srv.noteScript(script, func(k *knownScript) { k.plan = k.plan.Learn(script.Args, question) })
	if stopped { // A script's arguments for a command are copies that nothing reuses.
		c.asking.lacking, c.asking.stoppedAt = question, ended
	}
}

// flushAsking is flushWrites for a batch whose scripts may have questions. If a script is stopped for lack of an
// answer, the calls before it are complete, and it is proposed again with those behind it.
func (c *conn) flushAsking() {
	c.monitorScripts()
	var lacked [][][]byte // by the first call of left
	for left := slices.Clone(c.pending); len(left) > 0; {
		n := min(len(left), askingCallsMax)
		for n < len(left) && left[n].read { // A proposal cannot begin with a read.
			n++
		}
		start, mark := time.Now(), c.w.Len()
		c.asking.lacking = nil
		if err := c.rebuildBatch(left[:n], lacked); err != nil {
			c.prop.Finish(command.Refused, 0, err)
		} else if c.awaitWindow() {
			c.srv.propose(c.prop)
		}
		<-c.prop.Done
		stopped := c.asking.lacking != nil && c.prop.Outcome == command.Applied
		if stopped {
			n = c.asking.stoppedAt
			clear(c.pending[n:])
			c.pending = c.pending[:n]
		}
		if n > 0 {
			lacked = nil
		}
		if stopped {
			lacked = append(lacked, c.asking.lacking)
		}
		c.endWrites(start, mark)
		left = left[n:]
	}
}

// rebuildBatch makes calls the current batch, with answers for their scripts. The first has lacked some before.
func (c *conn) rebuildBatch(calls []pendingCall, lacked [][][]byte) (err error) {
	c.prop.Reset()
	c.clearPending()
	following := 0
	for i := range calls {
		following += calls[i].units
	}
	sheet := answerSheet{c: c}
	for _, call := range calls {
		if call.read {
			c.addPipelinedRead(call.spec, call.args)
			c.pending[len(c.pending)-1] = call
			continue
		}
		following--
		args := c.argsForLog(call.spec, call.args)
		if call.spec.RunsScript() && err == nil {
			k, _ := c.srv.knownScript(call.spec, call.args)
			args, err = sheet.attach(args, retryRequest(k.plan.Expected(call.args), lacked),
				len(lacked) < scriptRestartsMax, following)
		}
		c.prop.AddCall(c.DB, args)
		c.pending, lacked = append(c.pending, call), nil
	}
	return err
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

// answerTxn returns the calls of a transaction with answers for its scripts. They cannot be retried, because the
// commands before them stay applied, so they get all that their sources suggest.
func (c *conn) answerTxn(t *txn, calls []command.Call) (_ []command.Call, err error) {
	if !t.scripts || !c.srv.logsAnswers() {
		return calls, nil
	}
	calls = slices.Clone(calls)
	sheet := answerSheet{c: c}
	for i := range t.calls {
		call := &t.calls[i]
		if call.Spec == nil || !call.Spec.RunsScript() {
			continue
		}
		questions, anyChannel := c.srv.planOf(call).Possible(call.Args)
		q := nodecall.Request{Questions: questions}
		if anyChannel {
			q.CensusNames = nodecall.CensusLarge
		} else if len(questions) == 0 {
			continue
		}
		if calls[i].Args, err = sheet.attach(calls[i].Args, q, false, 0); err != nil {
			return nil, err
		}
	}
	return calls, nil
}

// planOf returns the plan of a script that may never have been tried as a read.
func (s *Server) planOf(call *command.Call) *nodecall.Plan {
	if k, ok := s.knownScript(call.Spec, call.Args); ok {
		return k.plan
	}
	reads := command.ScriptReads{Inspect: true}
	s.backend.View([]command.Call{*call}, command.ReadOptions{Scripts: &reads}, command.Discard)
	if reads.Source != "" {
		s.noteSource(call, reads.Source, false)
	}
	k, _ := s.knownScript(call.Spec, call.Args)
	return k.plan
}

// answerSheet collects the answers for the scripts of one proposal.
type answerSheet struct {
	c     *conn
	known map[string]*command.Answers // by request
	bytes int
}

// attach returns the arguments of a script's call with the answers to q.
func (s *answerSheet) attach(args [][]byte, q nodecall.Request, retry bool, following int) ([][]byte, error) {
	if s.bytes > answersBytesGoal {
		q.CensusNames = 0
	}
	key := string(q.Encode())
	a := s.known[key]
	if a == nil {
		var err error
		if a, err = s.c.answer(q); err != nil {
			return args, err
		}
		if s.known == nil {
			s.known = map[string]*command.Answers{}
		}
		s.known[key] = a
	}
	a.Retry, a.Following = retry, following
	encoded := a.Encode()
	s.bytes += len(encoded)
	return command.WithAnswers(encoded, args), nil
}

// answer returns the leader's answers, as far as this connection's user may have them. A follower adds its own
// subscribers, since a client that writes through it probably subscribes there too.
func (c *conn) answer(q nodecall.Request) (*command.Answers, error) {
	if len(q.Questions) == 0 && q.CensusNames == 0 {
		return &command.Answers{}, nil
	}
	var denied [][][]byte
	q.Questions = slices.DeleteFunc(slices.Clone(q.Questions), func(question [][]byte) bool {
		deny := !nodecall.IsPublish(question[0]) && c.deniesScript(question)
		if deny {
			denied = append(denied, question)
		}
		return deny
	})
	a, err := c.askLeader(q)
	if err != nil {
		return nil, err
	}
	for _, question := range denied {
		a.SetReply(command.QuestionKey(question), errorReply(command.ErrScriptDenied))
	}
	for _, sub := range []string{"numsub", "shardnumsub"} {
		a.DeniesNumSub = a.DeniesNumSub || c.deniesScript([][]byte{[]byte("pubsub"), []byte(sub)})
	}
	for _, question := range q.Questions {
		if _, channels, numSub := command.NumSub(question); numSub && (a.DeniesNumSub || len(channels) == 0) {
			a.SetReply(command.QuestionKey(question), c.replyForScript(question))
		}
	}
	return a, nil
}

func (c *conn) deniesScript(question [][]byte) bool {
	spec, errText := c.srv.lookupForScript(question)
	return errText == "" && !c.scriptMayCall(spec, question)
}

func (c *conn) askLeader(q nodecall.Request) (*command.Answers, error) {
	if b, ok := c.srv.backend.(leaderAsker); ok && !c.srv.backend.Leading() {
		encoded, err := b.AskLeader(c.Ctx, q.Encode())
		if err != nil {
			return nil, err
		}
		if encoded != nil {
			a := command.DecodeAnswers(encoded)
			q.AddSubscribers(a, c.srv.hub)
			return a, nil
		}
	}
	return q.Answer(c.srv.hub, c.replyForScript), nil
}

// AnswerScript answers the questions of a script that a follower forwards. The follower checks the permissions.
func (s *Server) AnswerScript(questions []byte) ([]byte, error) {
	if len(s.recent.Samples()) == 0 { // Other nodes may ask while the backend is still opening.
		return nil, command.ErrNotStarted
	}
	q, err := nodecall.DecodeRequest(questions)
	if err != nil {
		return nil, err
	}
	c := &conn{srv: s}
	c.Ctx, c.SawLeader = s.ctx, true
	return q.Answer(s.hub, c.replyForScript).Encode(), nil
}

// lookupForScript finds one of the node's commands, or returns the error that a script gets for it.
func (s *Server) lookupForScript(args [][]byte) (spec *command.Spec, errText string) {
	switch spec = s.table.Lookup(args); {
	case spec == nil, len(spec.Subcommands) > 0 && len(args) > 1:
		return nil, command.ErrScriptUnknown
	case !spec.ArityOK(len(args)):
		return nil, command.ErrScriptArity
	case spec.Is(command.NoScript), spec.InFSM(), handlers[spec] == nil, !nodecall.IsNodeCommand(args[0]):
		return nil, command.ErrScriptNoScript
	}
	return spec, ""
}

// replyForScript returns the encoded reply to a question.
func (c *conn) replyForScript(question [][]byte) []byte {
	spec, errText := c.srv.lookupForScript(question)
	if errText != "" {
		return errorReply(errText)
	}
	return c.runForScript(command.Call{Spec: spec, Args: question, DB: c.DB})
}

func errorReply(text string) []byte { return []byte("-" + text + "\r\n") }
