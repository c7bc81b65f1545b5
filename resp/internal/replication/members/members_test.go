package members

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// cluster has a function for each other member.
type cluster []func(question []byte) ([]byte, error)

func (c cluster) EachMember(_ context.Context, talk func(ask func([]byte) ([]byte, error))) {
	for _, member := range c {
		talk(member)
	}
}

// Long answers arrive whole, and a member that fails halfway is left out.
func TestPages(t *testing.T) {
	const rowCount = 3000
	rowsOf := func(Question) (rows []Row, _ error) {
		for i := range rowCount - 1 { // The keys are neither in order nor UTF-8.
			rows = append(rows, Row{Key: fmt.Append([]byte{0xff}, i), Text: make([]byte, 1000), Count: 1})
		}
		return append(rows, Row{Count: 1}), nil
	}
	whole := func(question []byte) ([]byte, error) {
		answer, err := Answer(question, rowsOf)
		if len(answer) > 2*pageBytesGoal {
			t.Errorf("a page of %d bytes", len(answer))
		}
		return answer, err
	}
	halfway := func(question []byte) ([]byte, error) {
		if bytes.Contains(question, []byte("from")) {
			return nil, errors.New("down")
		}
		return whole(question)
	}
	others := Of(cluster{halfway, whole})
	s := &session.Session{Ctx: t.Context(), Port: session.StandalonePort}
	rows, keys := others.Ask(s, Question{}), map[string]bool{}
	for _, row := range rows {
		keys[string(row.Key)] = true
	}
	if Total(rows) != rowCount || len(keys) != rowCount {
		t.Errorf("%d rows with %d keys, want %d", Total(rows), len(keys), rowCount)
	}
	s.Port = session.DataPort
	if rows := others.Ask(s, Question{}); rows != nil {
		t.Errorf("%d rows for a client of the main port", len(rows))
	}
}
