package resp

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// A logged script gets what only a node knows from its entry: docs/adr/0048-answers-in-the-entry.md.

// askingCallsMax limits the calls of a batch with answers, because those behind a stopped script are logged again.
const askingCallsMax = 64

// askingState belongs to the connection's owner, or to the applying goroutine while the owner waits for a proposal.
type askingState struct {
	// next is set if the script that tryAsRead saw last may have questions.
	next bool
	// lacking is the question at which a script was stopped, and stoppedAt the number of calls before that script.
	lacking   [][]byte
	stoppedAt int
}

// noteUnanswered is wire.Writer.OnUnanswered.
func (c *conn) noteUnanswered(script *command.Call, question [][]byte, stopped bool, ended int) {
	c.srv.scripts.Learn(script, question)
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
		if err := c.askLeader(func() error { return c.rebuildBatch(left[:n], lacked) }); err != nil {
			c.pending = append(c.pending[:0], left[:n]...) // It may have failed before it built anything.
			c.prop.Finish(command.Refused, 0, err)
		} else if c.awaitWindow() {
			c.propose(c.prop)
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
	sheet := c.srv.scripts.NewSheet(&c.Session)
	for _, call := range calls {
		if call.read {
			c.addPipelinedRead(call.spec, call.args)
			c.pending[len(c.pending)-1] = call
			continue
		}
		following--
		var args [][]byte
		if call.spec.RunsScript() && err == nil {
			args, err = sheet.Call(call.spec, call.args, lacked, following)
		} else {
			args = c.argsForLog(call.spec, call.args)
		}
		c.addUnit(call.number, args)
		c.pending, lacked = append(c.pending, call), nil
	}
	return err
}

// txnForLog returns the calls of a transaction as they are logged.
func (c *conn) txnForLog(t *txn) (calls []command.Call, err error) {
	if t.scripts && c.srv.scripts.LogsAnswers() {
		err = c.askLeader(func() (err error) {
			calls, err = c.srv.scripts.NewSheet(&c.Session).Txn(t.calls)
			return err
		})
		return calls, err
	}
	return c.srv.users.TxnForLog(&c.Session, t.calls), nil
}

// AnswerScript answers the questions of a script that a follower forwards. The follower checks the permissions.
func (s *Server) AnswerScript(questions []byte) ([]byte, error) {
	if len(s.reporter.Recent.Samples()) == 0 { // Other nodes may ask while the backend is still opening.
		return nil, command.ErrNotStarted
	}
	return s.scripts.Answer(s.ctx, questions)
}
