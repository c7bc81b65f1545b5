package poison

import (
	"context"
	"io"
	"strings"
	"testing"
)

// witnesses is a cluster whose members give one answer to the survey, and another when they are to promise.
type witnesses struct {
	asked, promised map[string]Answer // A member without an answer is down.
	retireErr       error
	steps           []string
}

func (w *witnesses) Members() []string { return []string{"a", "b"} }

func (w *witnesses) Ask(_ context.Context, id string, _ uint64, b Ballot) (Answer, error) {
	answers := w.promised
	if b == (Ballot{}) {
		answers = w.asked
	}
	answer, up := answers[id]
	if !up {
		return answer, io.EOF
	}
	return answer, nil
}

func (w *witnesses) Retire(ids []string) error {
	for _, id := range ids {
		w.steps = append(w.steps, "retire "+id)
	}
	return w.retireErr
}

func (w *witnesses) Log(v Verdict) error {
	w.steps = append(w.steps, map[bool]string{true: "skip", false: "keep"}[v.Void])
	return nil
}

func TestEntryIsSkippedOnlyWithEveryMembersProof(t *testing.T) {
	beside := func(b Answer) map[string]Answer { return map[string]Answer{"a": Unseen, "b": b} }
	proven, alone := beside(Unseen), map[string]Answer{"a": Unseen}
	var noProof Answer
	for name, c := range map[string]struct {
		cluster      witnesses
		retire, want string
	}{
		"all have a proof":             {witnesses{asked: proven, promised: proven}, "b", "skip"},
		"one has skipped it":           {witnesses{asked: beside(Voided), promised: beside(Voided)}, "", "skip"},
		"one has applied it":           {witnesses{asked: beside(Finished), promised: proven}, "b", ""},
		"one is still trying":          {witnesses{asked: beside(Trying), promised: proven}, "b", ""},
		"one has no proof":             {witnesses{asked: beside(noProof), promised: proven}, "", ""},
		"one is down":                  {witnesses{asked: alone, promised: proven}, "", ""},
		"that one is retired":          {witnesses{asked: alone, promised: alone}, "b", "retire b, skip"},
		"that one cannot be retired":   {witnesses{asked: alone, promised: alone, retireErr: io.EOF}, "b", "retire b"},
		"all would be retired":         {witnesses{}, "a b", ""},
		"a stranger would be retired":  {witnesses{asked: proven, promised: proven}, "c", ""},
		"one applies it meanwhile":     {witnesses{asked: proven, promised: beside(Finished)}, "", "keep"},
		"one fails before its promise": {witnesses{asked: proven, promised: alone}, "", "keep"},
	} {
		err := Void(t.Context(), &c.cluster, bad, Ballot{Term: 1, Serial: 1}, strings.Fields(c.retire))
		if got := strings.Join(c.cluster.steps, ", "); got != c.want || (err == nil) != strings.HasSuffix(got, "skip") {
			t.Errorf("%s: the leader decides to %q, want %q: %v", name, got, c.want, err)
		}
	}
}
