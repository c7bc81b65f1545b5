package adminhttp_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestProblemsOfOtherShardsNameKeysOnlyToTheirReaders(t *testing.T) {
	p := start(t, "requirepass secret", "user viewer on >secret ~app:* +@read +redoubt|status")
	for user, keys := range map[string]int{"default": 2, "viewer": 0} {
		var session struct{ Token string }
		login := p.post("/api/login", `{"user":"`+user+`","password":"secret"}`, asJSON, 200)
		testenv.Must(t, json.Unmarshal([]byte(login), &session))
		_, body := p.ask("GET", "/api/shards", "", func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+session.Token) })
		testenv.Contains(t, body, `"told":{"problems":["the archive fails"]`, "it has died in SET")
		if strings.Count(body, "private") != keys || strings.Contains(body, "silent") {
			t.Errorf("%s gets %s", user, body)
		}
	}
}
