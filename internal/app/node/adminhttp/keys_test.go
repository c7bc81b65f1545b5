package adminhttp_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestKeysByPattern(t *testing.T) {
	p := start(t)
	nc, err := p.connect(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testenv.Must(t, err)
	conn := respclient.NewConn(nc)
	defer conn.Close()
	run := func(words ...string) {
		t.Helper()
		_, err := respclient.Check(conn.Do(words...))
		testenv.Must(t, err)
	}
	many := []string{"MSET", "a\x00\xff", "", "long" + strings.Repeat("\xff", 5000), ""}
	for i := range 450 {
		many = append(many, fmt.Sprint("user:", i), "")
	}
	run(many...)
	token := p.login("")
	withToken := func(r *http.Request) { asJSON(r); r.Header.Set("Authorization", "Bearer "+token) }
	find := func(db int, pattern, cursor string) (int, string) {
		return p.ask("POST", "/api/keys", fmt.Sprintf(`{"db":%d,"pattern":%q,"cursor":%q}`, db, pattern, cursor), withToken)
	}

	seen, pages := make(map[string]bool), 0
	for cursor := ""; cursor != "0"; pages++ {
		var page struct {
			Keys   []struct{ Name string }
			Cursor string
		}
		_, body := find(0, "user:*", cursor)
		testenv.Must(t, json.Unmarshal([]byte(body), &page))
		for _, k := range page.Keys {
			seen[k.Name] = true
		}
		cursor = page.Cursor
	}
	if len(seen) != 450 || pages < 2 {
		t.Errorf("%d keys on %d pages", len(seen), pages)
	}
	expect := func(db int, pattern string, status int, want string) {
		t.Helper()
		if got, body := find(db, pattern, ""); got != status || !strings.Contains(body, want) || len(body) > 1000 {
			t.Errorf("%s: %d %.1000s", pattern, got, body)
		}
	}
	expect(0, `"a\x00*"`, 200, `[{"name":"\"a\\x00\\xff\"","bytes":`)
	expect(0, "long*", 200, `"clipped":true`)
	expect(1, "", 200, `{"keys":[],"cursor":"0"}`)
	expect(0, `"open`, 400, "redis-cli")
	p.expect("/api/indexes", withToken, 200, `{"total":0,"indexes":[]}`)
	run("ACL", "SETUSER", "default", "-scan", "-ft._list")
	expect(0, "*", 403, "NOPERM")
	p.expect("/api/indexes", withToken, 403, "NOPERM")
	token = "none"
	expect(0, "*", 401, "log in")
	p.expect("/api/indexes", withToken, 401, "log in")
}
