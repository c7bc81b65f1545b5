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

func TestKeyViewer(t *testing.T) {
	p := start(t)
	nc, err := p.connect(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testenv.Must(t, err)
	conn := respclient.NewConn(nc)
	defer conn.Close()
	run := func(words ...string) {
		t.Helper()
		if v, err := conn.Do(words...); err != nil || v.IsError() {
			t.Fatal(words[0], v.Str, err)
		}
	}
	huge := strings.Repeat("€", 200_000)
	run("MSET", "text", "grüß dich", "a\x00\xff", "\x1b\xfe", "huge", huge, "bidi", "a\u202eb")
	run("RPUSH", "list", "a", "b")
	run("ZADD", "zset", "1.5", "m")
	run("SADD", "set", "m")
	run("HSET", "hash", "f", "v")
	run("XADD", "stream", "1-1", "f", "v", "g", "w")
	run("XADD", "stream", "18446744073709551615-18446744073709551615", "h", "x")
	run(append([]string{"RPUSH", "long"}, strings.Split(strings.Repeat("x", 500), "")...)...)
	for i := range 6 {
		run("RPUSH", "huge list", huge)
		run("HSET", "huge hash", fmt.Sprint(i), huge)
		run("SADD", "huge set", fmt.Sprint(i, huge))
	}
	run("TS.ADD", "series", "7", "1.5")
	run("BF.ADD", "filter", "a")
	run("TOPK.RESERVE", "top", "3", "8", "7", "0.5")
	run("JSON.SET", "doc", "$", "[1,2.0]")
	run("JSON.SET", "huge doc", "$", `"`+huge+huge+`"`)
	run("SELECT", "3")
	run("SET", "text", "three")
	token := p.login("")
	withToken := func(r *http.Request) { asJSON(r); r.Header.Set("Authorization", "Bearer "+token) }
	look := func(db int, key string, status, rows int, want string) {
		t.Helper()
		got, body := p.ask("POST", "/api/key", fmt.Sprintf(`{"db":%d,"key":%q}`, db, key), withToken)
		var view struct{ Rows [][]string }
		_ = json.Unmarshal([]byte(body), &view) // a refusal has no rows
		if got != status || len(view.Rows) != rows || !strings.Contains(body, want) || len(body) > 5000 {
			t.Errorf("%s: %d, %d rows, %d bytes: %.300s", key, got, len(view.Rows), len(body), body)
		}
	}
	look(0, "text", 200, 1, `[["grüß dich"]],"partial":false`)
	look(3, "text", 200, 1, "three")
	look(99, "text", 409, 0, "out of range")
	look(0, "absent", 200, 0, `"none"`)
	look(0, `"a\x00\xff"`, 200, 1, `\\x1b\\xfe`)
	look(0, "bidi", 200, 1, `a\\xe2\\x80\\xaeb`)
	look(0, `"open`, 400, 0, "redis-cli")
	look(0, "huge", 200, 1, `€…"]],"partial":true`)
	look(0, "filter", 200, 5, `["Number of items inserted","1"]`)
	look(0, "series", 200, 1, `[["7","1.5"]]`)
	look(0, "top", 200, 4, `["decay","0.5"]`)
	look(0, "doc", 200, 1, `[["[1,2.0]"]],"partial":false,"tree":{"text":"[]","length":2`)
	run("SET", "long json", "["+strings.Repeat(" ", 9000)+"7]")
	look(3, "long json", 200, 1, `"children":[{"name":"0","text":"7"}]`)
	look(0, "huge doc", 200, 0, `"partial":true`)
	look(0, "list", 200, 2, `[["0","a"],["1","b"]],"partial":false`)
	look(0, "zset", 200, 1, `[["0","m","1.5"]]`)
	look(0, "set", 200, 1, `[["m"]]`)
	look(0, "hash", 200, 1, `[["f","v"]]`)
	look(0, "stream", 200, 3, `[["1-1","f","v"],["1-1","g","w"],`)
	look(0, "long", 200, 50, `"length":500`)
	for _, key := range []string{"huge list", "huge hash", "huge set"} {
		look(0, key, 200, 2, `"partial":true`)
	}

	p.expect("/api/shards", withToken, 200, "all shards")
	run("ACL", "SETUSER", "admin", "on", ">secret", "~*", "+@all")
	run("ACL", "SETUSER", "default", "resetkeys", "~list", "~hash", "%W~text", "-hscan", "-redoubt|status")
	look(0, "list", 200, 2, `"a"`)
	for _, key := range []string{"set", "absent", "text", "hash"} {
		look(0, key, 403, 0, "NOPERM")
	}
	p.expect("/api/history?span=15m", withToken, 403, "NOPERM")
	p.expect("/api/shards", withToken, 403, "NOPERM")
	token = "none"
	p.expect("/api/shards", withToken, 401, "log in")
	look(0, "list", 401, 0, "log in")
	p.expect("/api/history?span=15m", withToken, 401, "log in")
}
