package proxy

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

func TestTargetsOutlastAnOutage(t *testing.T) {
	listed := ""
	list := &targetList{ask: func(context.Context) ([]link.TargetGroup, error) {
		if listed == "" {
			return nil, errors.New("no leader")
		}
		return []link.TargetGroup{{Targets: []string{listed}}}, nil
	}}
	for _, step := range []struct {
		listed string
		status int
		body   string
	}{
		{"", http.StatusServiceUnavailable, "no leader"},
		{"a:1", http.StatusOK, `[{"targets":["a:1"]}]`},
		{"", http.StatusOK, `[{"targets":["a:1"]}]`},
		{"b:1", http.StatusOK, `[{"targets":["b:1"]}]`},
	} {
		listed = step.listed
		w := httptest.NewRecorder()
		list.ServeHTTP(w, httptest.NewRequest("GET", "/targets", nil))
		if w.Code != step.status || strings.TrimSpace(w.Body.String()) != step.body {
			t.Errorf("%+v: got %d %s", step, w.Code, w.Body)
		}
	}
}
