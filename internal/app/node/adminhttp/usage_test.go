package adminhttp_test

import (
	"encoding/json"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestOnlyReadableNamesAreShown(t *testing.T) {
	p := start(t)
	nc, err := p.connect(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testenv.Must(t, err)
	conn := respclient.NewConn(nc)
	defer conn.Close()
	run := func(line string) respclient.Value {
		t.Helper()
		v, err := respclient.Check(conn.Do(strings.Fields(line)...))
		testenv.Must(t, err)
		return v
	}
	post := func(login, path, request string) string {
		t.Helper()
		var session struct{ Token string }
		_, body := p.ask("POST", "/api/login", login, asJSON)
		testenv.Must(t, json.Unmarshal([]byte(body), &session))
		_, body = p.ask("POST", path, request, func(r *http.Request) {
			asJSON(r)
			r.Header.Set("Authorization", "Bearer "+session.Token)
		})
		return body
	}
	run("MSET app:1 a app:2 b secret:1 c")
	size := `"bytes":` + run("MEMORY USAGE app:1").Text()
	run("SELECT 3")
	run("SET secret:2 d")
	testenv.Contains(t, post("{}", "/api/usage", "{}"), `"secret:*"`, `"db":3`, `"partial":false`, `"sampled":false`)
	testenv.Contains(t, post("{}", "/api/key", `{"key":"app:1"}`), size)

	expectOnlyApp := func(login, rules string) {
		t.Helper()
		for _, path := range []string{"/api/usage", "/api/keys"} {
			if body := post(login, path, "{}"); strings.Contains(body, "secret") || !strings.Contains(body, size) {
				t.Errorf("%s with %s: %s", path, rules, body)
			}
		}
	}
	const viewer = `{"user":"viewer","password":"look"}`
	for _, rules := range []string{"+select", "+select %W~secret:*", "+select (~* +set)", "-select", "+select db=0"} {
		run("ACL SETUSER viewer reset on >look +redoubt|status +@read ~app:* " + rules)
		expectOnlyApp(viewer, rules)
	}
	if log := strings.Join(run("ACL LOG").Flat(), " "); strings.Contains(log, "secret") {
		t.Errorf("the console has tried a key: %s", log)
	}
	run("ACL SETUSER viewer db=3 ~*")
	testenv.Contains(t, post(viewer, "/api/usage", "{}"), `"measured_keys":1`, `"partial":true`)
	run("ACL SETUSER viewer alldbs -memory")
	testenv.Contains(t, post(viewer, "/api/usage", "{}"), "NOPERM")
	testenv.Contains(t, post(viewer, "/api/keys", "{}"), `{"name":"app:1"}`)

	run("ACL SETUSER default resetkeys ~app:*")
	expectOnlyApp(`{"user":"viewer"}`, "another user's name and no password")
}
