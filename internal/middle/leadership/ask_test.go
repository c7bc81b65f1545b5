package leadership

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

const tick = 125 * time.Millisecond

// script is a Cluster with one letter for the leader at each tick. It is in lower case while that does not serve, and a
// dot while none leads. The last letter and the last answer repeat.
type script struct {
	leaders string
	answers []Answer
	ticks   int
	asked   string
}

func (s *script) letter(at int) string { return string(s.leaders[min(at, len(s.leaders)-1)]) }

func (s *script) Leader(context.Context) (id string, term uint64) {
	for at := range s.ticks + 1 {
		if next := strings.ToUpper(s.letter(at)); next != id {
			id = next
			term++
		}
	}
	return strings.Trim(id, "."), term
}

func (s *script) Confirm(_ context.Context, id string) error {
	if s.letter(s.ticks) != id {
		return errors.New("not serving")
	}
	return nil
}

func (s *script) Request(_ context.Context, leader, _ string) (Answer, error) {
	answer := s.answers[min(len(s.asked), len(s.answers)-1)]
	s.asked += leader
	if answer == Sent {
		return Sent, nil
	}
	return answer, errors.New([]string{Lost: "lost", Later: "later", Unready: "unready", Never: "never"}[answer])
}

func (s *script) Pause(ctx context.Context) error {
	time.Sleep(tick)
	s.ticks++
	return ctx.Err()
}

func TestAsk(t *testing.T) {
	const unknown, notYet = "? the transfer may still succeed: ", "the target does not lead yet"
	toB, insist := Wish{To: "B"}, Wish{To: "B", Insist: true}
	for _, c := range []struct {
		wish    Wish
		leaders string
		answers []Answer
		asked   string
		ticks   int
		want    string
	}{
		{toB, "B", nil, "", 0, "B"},
		{toB, "b", nil, "", 16, "not serving"},
		{toB, ".", nil, "", 16, "the cluster has no leader at the moment"},
		{toB, "AA.bbB", []Answer{Sent}, "A", 5, "B"},
		{toB, "bAB", []Answer{Sent}, "A", 2, "B"},
		{toB, "ACB", []Answer{Lost, Sent}, "AC", 2, "B"},
		{toB, "AAAB", []Answer{Later, Sent}, "AA", 3, "B"},
		{toB, "A", []Answer{Sent}, "A", 4, unknown + notYet},
		{toB, "A.", []Answer{Sent}, "A", 16, unknown + "context deadline exceeded"},
		{toB, "A", []Answer{Unready}, "A", 0, "unready"},
		{toB, "A", []Answer{Lost, Never}, "AA", 2, unknown + "lost"},
		{toB, "AC", []Answer{Sent, Unready}, "AC", 1, unknown + notYet},
		{toB, "AbC", []Answer{Sent}, "A", 2, "? leadership has moved, but C leads now, and not B"},
		{toB, "ACAC", []Answer{Sent}, "ACA", 3, "? leadership has moved, but C leads now, and not B"},
		{insist, "AbCB", []Answer{Sent}, "AC", 3, "B"},
		{insist, "A", []Answer{Never}, "A", 0, "never"},
		{insist, "A", []Answer{Unready}, "AAAAAAA", 14, "unready"},
		{insist, "A", []Answer{Sent}, "AAA", 12, unknown + notYet},
		{Wish{}, ".A.cC", []Answer{Sent}, "A", 4, "C"},
		{Wish{}, "AC", []Answer{Lost}, "A", 1, "C"},
		{Wish{}, "A.AB", []Answer{Sent}, "AA", 3, "B"},
		{Wish{From: "A"}, "A.A", []Answer{Sent}, "A", 2, "? A has given up leadership, but leads again"},
		{Wish{From: "A", To: "B"}, "AC", []Answer{Later}, "A", 1, "this node is not the leader"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 16*tick-1)
			defer cancel()
			s := &script{leaders: c.leaders, answers: c.answers}
			c.wish.Settle = 4 * tick
			got, err := Ask(ctx, s, c.wish)
			if errors.Is(err, ErrUnknown) {
				got = "? " + err.Error()
			} else if err != nil {
				got = err.Error()
			}
			if got != c.want || s.asked != c.asked || s.ticks != c.ticks {
				t.Errorf("%+v:\n has asked %q, and got %q after %d ticks", c, s.asked, got, s.ticks)
			}
		})
	}
}

func TestAskWithoutADeadlineGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, err := Ask(t.Context(), &script{leaders: "AAAAAB", answers: []Answer{Later}}, Wish{}); err != nil {
			t.Error(err)
		}
	})
}

// These are the words of 1.0.0.
func TestAnswersOfReleasedNodes(t *testing.T) {
	for text, want := range map[string]Answer{
		"this node is not the leader":                                                     Later,
		"leadership is being handed over":                                                 Later,
		"another membership operation is in progress: context deadline exceeded":          Later,
		"no such node in the cluster: n9":                                                 Never,
		"refused: node n2 is drained (see redoubt cluster undrain)":                       Never,
		"refused: node n2 is a witness: it serves no clients":                             Never,
		"refused: node n2 is a non-voter until it is promoted":                            Never,
		"refused: node n2 does not vote yet":                                              Unready,
		"refused: no other voter can lead: node n2 does not answer; node n3 is a witness": Unready,
		"transfer to n2: connection refused: this node is not the leader":                 Sent,
		"node n2 is drained; transfer to n3: leadership transfer timeout":                 Sent,
		"context deadline exceeded":                                                       Sent,
	} {
		err := errors.New(text)
		read := func(err error) Answer { return AnswerOf(FromReply(errors.New(err.Error()))) }
		if read(err) != want || read(fmt.Errorf("remote: %w", err)) != want || read(Unknown(err)) != Sent {
			t.Errorf("%s: got %d, want %d", text, read(err), want)
		}
		if AnswerOf(err) != Sent {
			t.Errorf("%s counts as a refusal by its words alone", text)
		}
		if quoted := Unknown(FromReply(errors.New(Unknown(err).Error()))); quoted.Error() != Unknown(err).Error() || !errors.Is(quoted, ErrUnknown) {
			t.Errorf("%s has become %s", text, quoted)
		}
	}
	if AnswerOf(nil) != Sent {
		t.Error("a success counts as a refusal")
	}
	if err := Unknown(FromReply(errors.New("EOF"))); !strings.Contains(err.Error(), ErrUnknown.Error()) {
		t.Errorf("a client cannot tell that the outcome is unknown: %v", err)
	}
}

func TestErrorsKeepTheirMeaningWhateverTheirWords(t *testing.T) {
	words := errors.New("refused: other words")
	for err, want := range map[error]Answer{
		words:                              Sent,
		Later.Mark(words):                  Later,
		Unready.Mark(words):                Unready,
		Never.Mark(words):                  Never,
		Unknown(Never.Mark(words)):         Sent,
		Unknown(command.ErrNotLeader):      Sent,
		UnknownAsWorded(Later.Mark(words)): Sent,
		command.ErrTransferInProgress:      Later,
	} {
		wrapped := fmt.Errorf("wrapped: %w", err)
		arrived := FailureOf(wrapped).Mark(words)
		if AnswerOf(wrapped) != want || AnswerOf(arrived) != want {
			t.Errorf("%v: %d here and %d at another node, want %d", err, AnswerOf(wrapped), AnswerOf(arrived), want)
		}
		if errors.Is(arrived, ErrUnknown) != errors.Is(err, ErrUnknown) {
			t.Errorf("%v is unknown at only one of two nodes", err)
		}
	}
	if AnswerOf(Failure{Answer: Never + 1}.Mark(words)) != Sent {
		t.Error("an answer of a later release counts as a refusal")
	}
}

func TestCodeOutweighsTheWords(t *testing.T) {
	words := errors.New("no such node: the words alone would mean Never")
	for err, want := range map[error]Answer{
		UnknownAsWorded(words):              Sent,
		Later.Mark(words):                   Later,
		Never.Mark(errors.New("new words")): Never,
		// An error of Ask is a refusal unless it matches ErrUnknown.
		words:            Unready,
		Lost.Mark(words): Unready,
	} {
		got := FromReply(errors.New(WithCode(err).Error()))
		if AnswerOf(got) != want || got.Error() != err.Error() || errors.Is(got, ErrUnknown) != (want == Sent) {
			t.Errorf("%v arrives as %v, with the answer %d", err, got, AnswerOf(got))
		}
	}
	if AnswerOf(fromWords(WithCode(words))) != Never {
		t.Error("the code hides the words from a tool of 1.2.0")
	}
}
