package httpapi_test

import (
	"bufio"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/middle/httpapi"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestForms(t *testing.T) {
	c := startNode(t).dial(t, "any")
	c.script(`
		POST / ["SET","a",1] => 200 {"result":"OK"}
		POST / ["INCRBY","a",9007199254740992] => 200 {"result":9007199254740993}
		POST / ["RPUSH","l",1.50,1E400,-0,true,"","é\n\u0000\"\ud83d\ude00"] => 200 {"result":6}
		GET /lrange/l/0/-1 => 200 {"result":["1.50","1E400","-0","true","","é\n\u0000\"😀"]}
		GET /get/absent => 200 {"result":null}
		GET /keys/absent => 200 {"result":[]}
		GET /incr/l => 400 {"error":"WRONGTYPE ...
		POST /set/a%2Fb/../?x => 400 {"error":"ERR syntax error"}
		POST /set/a%2F+b?EX=100 {"a": 1} => 200 {"result":"OK"}
		POST /pipeline [["GET","a/+b"],["EXPIRE","a/+b",5,"NX"],["NOSUCH"],["PING"]] => 200 [{"result":"{\"a\": 1}"},{"result":0},{"error":"ERR unknown command ..."},{"result":"PONG"}]
		POST /multi-exec [["SET","t",1],["INCR","l"],["MGET","t","u"]] => 200 [{"result":"OK"},{"error":"WRONGTYPE ..."},{"result":["1",null]}]
		POST /multi-exec [["INCR","t"],["GET"]] => 400 {"error":"EXECABORT ...wrong number of arguments for 'get'...
		POST /multi-exec [["INCR","t"],["EXEC"],["INCR","t"]] => 400 {"error":"EXECABORT ...'exec' is not available...
		POST /pipeline ["INCR","t"] => 400 {"error":"...expected a command as a JSON array"}
		POST / ["SET","t","\ud83d"] => 400 {"error":"...surrogates...
		GET /incr/t?_token=any => 400 {"error":"ERR the token belongs in the header...
		PUT /incr/t => 405 ...
		POST / ["EVAL","redis.call('SELECT',2) redis.setresp(3)",0] => 200 {"result":null}
		GET /get/t => 200 {"result":"1"}
		POST / ["EVAL","return {1,{'a',{err='E x'}},{ok='OK'}}",0] => 200 {"result":[1,["a",{"error":"E x"}],"OK"]}`)
	c.expect("POST /", "\ufeff[\"PING\"]", `200 {"result":"PONG"}`)
	c.script(`
		GET /set/ok/OK => 200 {"result":"OK"}
		GET /get/ok => 200 {"result":"T0s="}
		GET /ping => 200 {"result":"UE9ORw=="}
		GET /incr/l => 400 {"error":"WRONGTYPE ...
		POST /multi-exec [["SET","k",""],["GET","k"]] => 200 [{"result":"OK"},{"result":""}]
		POST / ["EVAL","return {1,{'a'},{ok='OK'}}",0] => 200 {"result":[1,["YQ=="],"T0s="]}`, "Upstash-Encoding: base64")
}

func TestBadArgumentFailsOnlyItsCommand(t *testing.T) {
	c := startNode(t).dial(t, "any")
	for _, bad := range []string{
		`"SET","k",null`, `"SET","k","hi \ud83d"`, `"SET","\ude00\u0022",1`, `"SET","k",{"a":["]\"}"]},[]`,
		"\"SET\",\"k\",\"\xff\"", `null`, `"POST"`,
	} {
		body := `[["INCR","n"],[` + bad + `],["DEL","n","k"]]`
		c.expect("POST /", "["+bad+"]", `400 {"error":"ERR ...`)
		c.expect("POST /multi-exec", `[["INCR","n"],[`+bad+`]]`, `400 {"error":"EXECABORT ...`)
		c.expect("POST /pipeline", strings.TrimSuffix(body, "]"), `400 {"error":"ERR at byte ...`)
		c.expect("POST /pipeline", body, `200 [{"result":1},{"error":"ERR ..."},{"result":1}]`)
	}
}

func TestPathIsSplitAsSent(t *testing.T) {
	startNode(t).dial(t, "any").script(`
		GET /rpush/l/user%2F1/a|b/{é}^/%252F//x/ => 200 {"result":6}
		POST /rpush/l/ body => 200 {"result":7}
		POST /rpush/l?nx => 200 {"result":8}
		GET /lrange/l/0/-1// => 200 {"result":["user/1","a|b","{é}^","%2F","","x","body","nx"]}
		POST /set/k/ => 400 {"error":"ERR wrong number of arguments...
		POST /set/k?NX => 400 {"error":"ERR the value before the option NX is missing...
		GET /set/k/?get&EX=5 => 400 {"error":"ERR the value before the option get is missing...
		POST /set/k/v?NX => 200 {"result":"OK"}
		POST /hset/h?f=v => 200 {"result":1}
		GET /scan/0?match=h&withtype => 200 {"result":["0",["h","hash"]]}`)
}

func TestBytesAreNeverChangedInSilence(t *testing.T) {
	c := startNode(t).dial(t, "any")
	c.expect("POST /", "[\"SET\",\"k\",\"\xff\"]", `400 {"error":"...UTF-8...`)
	c.expect("POST /rpush/%ff", "\ufeff\xfe", `200 {"result":1}`)
	c.script(`
		GET /lpop/%FF => 400 {"error":"NOTUTF8 the command has run...","base64":"77u//g=="}
		GET /%ff => 400 {"error":"ERR unknown command '\\xff'...`)
}

func TestNoStateIsLeft(t *testing.T) {
	a := startNode(t, "rename-command SELECT pick", "rename-command WATCH observe")
	c := a.dial(t, "any")
	for _, path := range []string{
		"select/1", "AUTH/x", "hello/3", "reset", "quit", "multi", "watch/k", "ssubscribe/c", "monitor", "sync", "wait/1/0",
		"client/reply/off", "client/setname/x", "client/tracking/on", "redoubt/consistency/stale", "blpop/k/0",
		"xread/block/0/streams/s/$",
	} {
		c.expect("GET /"+path, "", `400 {"error":"...is not available over HTTP...`)
	}
	c.script(`
		GET /set/k/0 => 200 {"result":"OK"}
		GET /xread/streams/s/0 => 200 {"result":null}
		POST /pipeline [["SUBSCRIBE","c"],["GET","k"],["SELECT",1]] => 200 [{"error":"..."},{"result":"0"},{"error":"..."}]
		POST /pipeline [["MULTI"]] => 200 [{"error":"..."}]
		GET /pick/1 => 200 {"result":"OK"}
		GET /observe/k => 200 {"result":"OK"}
		GET /incr/k => 200 {"result":1}
		POST /multi-exec [["INCR","k"]] => 200 [{"result":2}]
		GET /client/setinfo/lib-name/mine => 200 {"result":"OK"}`)
	c.expect("GET /client/info", "", "200 ... addr="+c.LocalAddr().String()+" laddr="+a.addr+" ... db=0 ...lib-name= ...")
}

func TestTransactionIsWholeOrNothing(t *testing.T) {
	a := startNode(t, "user app on >pw ~* +@all -multi", "user nomore on >pw ~* +@all -exec")
	for _, token := range []string{"app:pw", "nomore:pw"} {
		a.dial(t, token).script(`
			POST /multi-exec [["SET","k",1]] => 400 {"error":"...NOPERM...
			GET /get/k => 200 {"result":null}`)
	}
}

func TestTokens(t *testing.T) {
	t.Parallel() // Wrong passwords are answered late.
	forBoth(t, func(t *testing.T, a api) {
		c := a.dial(t, "")
		c.host = "db.example.com"
		for _, step := range [][2]string{
			{"", "401 ...NOAUTH..."}, {"se:cret", `200 {"result":"default"}`}, {"guess", "401 ...WRONGPASS..."},
			{"app:p:w", `200 {"result":"app"}`}, {"app:", "401 ..."}, {"default:se:cret", `200 {"result":"default"}`},
		} {
			c.token = step[0]
			c.expect("GET /acl/whoami", "", step[1])
		}
		admin := a.Dial(t)
		do(t, admin, "AUTH", "se:cret")
		app := a.dial(t, "app:p:w")
		for _, step := range [][2]string{
			{"on", "200 ..."}, {"-get", "400 ...NOPERM..."}, {"+get", "200 ..."}, {"off", "401 ..."}, {"on", "200 ..."},
			{"resetpass", "401 ..."},
		} {
			do(t, admin, "ACL", "SETUSER", "app", step[0])
			app.expect("GET /get/k", "", step[1])
		}
		do(t, admin, "CONFIG", "SET", "requirepass", "other")
		c.expect("GET /ping", "", "401 ...")
		c.token = "other"
		c.expect("GET /ping", "", "200 ...")
		do(t, admin, "CONFIG", "SET", "requirepass", "")
		c.expect("GET /ping", "", "403 ...")
	}, "requirepass se:cret", "user app on >p:w ~* +@all")
}

func TestWebPagesAreKeptOut(t *testing.T) {
	forBoth(t, func(t *testing.T, a api) {
		c := a.dial(t, "any")
		c.expect("GET /incr/k", "", "403 ...", "Origin: http://localhost")
		c.expect("GET /incr/k", "", "403 ...", "Sec-Fetch-Site: same-origin")
		for _, c.host = range []string{"localhost:1", "127.0.0.1", "[::1]:80"} {
			c.expect("GET /ping", "", "200 ...")
		}
		for _, c.host = range []string{"rebound.example.com", "localhost.example.com", "127.0.0.1.example.com:1"} {
			for _, c.token = range []string{"any", "default:any"} {
				c.expect("GET /incr/k", "", "403 ...")
			}
		}
		a.dial(t, "app:guess").expect("GET /incr/k", "", "401 ...")
		a.dial(t, "").expect("GET /incr/k?_token=any", "", "401 ...")
		a.dial(t, "app:pw").expect("GET /get/k", "", `200 {"result":null}`)
	}, "user app on >pw ~* +@all")

}

func TestWebPagesCannotUseANamedUser(t *testing.T) {
	forBoth(t, func(t *testing.T, a api) {
		c := a.dial(t, "free:any")
		c.expect("GET /ping", "", "200 ...")
		c.host = "rebound.example.com"
		c.expect("GET /ping", "", "403 ...")
		c.expect("GET /ping", "", "403 ...")
		for range 3 {
			c := a.dial(t, "app:secret")
			c.host = "db.example.com"
			c.expect("GET /acl/whoami", "", `200 {"result":"app"}`)
		}
		admin := a.Dial(t)
		do(t, admin, "AUTH", "pw")
		stats, err := admin.Do("INFO", "stats")
		testenv.Must(t, err)
		if text := stats.Text(); !strings.Contains(text, "denied_auth:0\r") && !strings.Contains(text, "denied_auth:1\r") {
			t.Errorf("a token has caused more than one failed login:\n%s", text)
		}
	}, "requirepass pw", "user free on nopass +@all", "user app on >secret +@all")
}

// remoteListener makes its clients seem to be on another machine.
type remoteListener struct{ net.Listener }

type remoteConn struct{ net.Conn }

func (remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 4711} }

func (l remoteListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return remoteConn{nc}, err
}

func TestRulesAboutAddresses(t *testing.T) {
	l := listen(t)
	a := startBare(t, func(o httpapi.Options) *httpapi.Server {
		s := httpapi.New(o)
		go s.Serve(remoteListener{l})
		return s
	}, "enable-debug-command local")
	a.dial(t, "any").expect("GET /debug/set-active-expire/1", "", "200 ...")
	c := api{addr: l.Addr().String()}.dial(t, "pw")
	c.expect("GET /ping", "", "403 ...protected mode...", "X-Forwarded-For: 127.0.0.1")
	admin := a.Dial(t)
	do(t, admin, "CONFIG", "SET", "requirepass", "pw")
	c.script(`
		GET /client/info => 200 ... addr=192.0.2.1:4711 ...
		GET /debug/set-active-expire/1 => 400 ...not allowed...`)
	do(t, admin, "CONFIG", "SET", "requirepass", "")
	c.expect("GET /ping", "", "403 ...protected mode...")
}

func TestCertificates(t *testing.T) {
	ca := testcert.SelfSigned(t, "authority", time.Hour)
	a := startNodeWith(t, &tls.Config{
		Certificates: []tls.Certificate{ca.Issue("node", net.IPv4(127, 0, 0, 1)).Certificate},
		ClientAuth:   tls.VerifyClientCertIfGiven, ClientCAs: ca.Pool(),
	}, "requirepass pw", "tls-auth-clients-user CN", "user app on +@all", "user other on +@all")
	dial := func(token string, certificates ...tls.Certificate) *client {
		nc, err := tls.Dial("tcp", a.addr, &tls.Config{RootCAs: ca.Pool(), Certificates: certificates})
		testenv.Must(t, err)
		return newClient(t, nc, token)
	}
	app := ca.Issue("app").Certificate
	dial("app:").expect("GET /acl/whoami", "", "401 ...")
	dial("other:", app).expect("GET /acl/whoami", "", "401 ...")
	dial("guess", app).expect("GET /acl/whoami", "", "401 ...")
	dial("pw", app).expect("GET /acl/whoami", "", `200 {"result":"default"}`)
	c := dial("app:", app)
	c.expect("GET /acl/whoami", "", `200 {"result":"app"}`)
	dial("pw").expect("GET /acl/setuser/app/off", "", "200 ...")
	c.expect("GET /acl/whoami", "", "401 ...")

	dial("pw").script(`
		GET /config/set/tls-auth-clients-user/uri => 200 ...
		GET /acl/setuser/urn:off/off => 200 ...
		GET /acl/setuser/urn:first/on/allcommands => 200 ...
		GET /acl/setuser/urn:second/on/allcommands => 200 ...`)
	workload := ca.IssueWithURIs("other", "spiffe://a/nobody", "urn:off", "URN:second", "urn:first", "urn:second").Certificate
	dial("urn:first:", workload).expect("GET /acl/whoami", "", `200 {"result":"urn:first"}`)
	dial("urn:second:", workload).expect("GET /acl/whoami", "", "401 ...")
	dial("other:", workload).expect("GET /acl/whoami", "", "401 ...")
}

func TestEndedSessionIsReplaced(t *testing.T) {
	forBoth(t, func(t *testing.T, a api) {
		c, admin := a.dial(t, "any"), a.Dial(t)
		for i, request := range [][2]string{{"GET /incr/k", ""}, {"POST /multi-exec", `[["INCR","k"]]`}, {"GET /incr/k", ""}} {
			c.expect(request[0], request[1], fmt.Sprintf(`200 ...{"result":%d}`, i+1))
			do(t, admin, "CLIENT", "KILL", c.LocalAddr().String())
			testenv.Eventually(t, "the session ends", func() bool {
				return strings.Contains(do(t, admin, "INFO", "clients"), "connected_clients:1\r")
			})
		}
	})
}

// A request whose client hangs up ends its session, so that nobody gets its replies.
func TestCancelledRequest(t *testing.T) {
	bothways.Run(t, testCancelledRequest)
}

func testCancelledRequest(t *testing.T) {
	a := startNode(t)
	admin, c := a.Dial(t), a.dial(t, "any")
	c.expect("GET /ping", "", "200 ...")
	do(t, admin, "CLIENT", "PAUSE", "60000", "WRITE")
	c.send("POST /pipeline", `[["GET","k"],["INCR","k"],["GET","k"]]`)
	testenv.Must(t, c.Conn.(bothways.Conn).CloseWrite())
	c.next(`200 [{"result":null},{"error":"UNKNOWN ..."},{"error":"CLUSTERDOWN ..."}]`)
	do(t, admin, "CLIENT", "UNPAUSE")
	testenv.Eventually(t, "the session ends", func() bool {
		return !strings.Contains(do(t, admin, "CLIENT", "LIST"), c.LocalAddr().String())
	})

	cut := a.dial(t, "any")
	cut.begin("POST /set/cut", 10)
	_, _ = io.WriteString(cut, "half")
	testenv.Must(t, cut.Conn.(bothways.Conn).CloseWrite())
	cut.next("400 ...incomplete...")
	a.dial(t, "any").expect("GET /get/cut", "", `200 {"result":null}`)
}

func TestOutageIsAnswered(t *testing.T) {
	bothways.Run(t, testOutageIsAnswered)
}

func testOutageIsAnswered(t *testing.T) {
	a := startNode(t, "write-timeout-ms 20")
	c := a.dial(t, "any")
	c.expect("GET /ping", "", "200 ...")
	a.Backend.Follow(true)
	c.script(`
		GET /incr/k => 400 {"error":"CLUSTERDOWN ...
		POST /multi-exec [["INCR","k"]] => 400 {"error":"CLUSTERDOWN ...`)
	a.Backend.Follow(false)
	c.expect("GET /incr/k", "", `200 {"result":1}`)
}

func TestLimits(t *testing.T) {
	a := startNode(t)
	announced := a.dial(t, "any")
	announced.begin("POST /", 16<<20+1)
	announced.next(`413 {"error":"ERR the body is larger than 16 MiB"}`)
	stranger := a.dial(t, "")
	stranger.begin("POST /", 100)
	stranger.next("401 ...")
	chunked := a.dial(t, "any")
	go fmt.Fprintf(chunked, "POST /set/k HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer any\r\n"+
		"Transfer-Encoding: chunked\r\n\r\n2000000\r\n%s", make([]byte, 16<<20+1))
	chunked.next("413 ...")
	a.dial(t, "any").expect("GET /get/"+strings.Repeat("k", 70<<10), "", "431 ...")
	a.dial(t, "any").expect("POST /set/k", "\x1f\x8b", "415 ...", "Content-Encoding: gzip")

	c := a.dial(t, "any")
	c.expect("POST /pipeline", "["+strings.Repeat(`["PING"],`, 1<<16)+`["PING"]]`, "400 ...at most 65536 commands...")
	// The replies begin long before the commands end.
	echo := `["ECHO","` + strings.Repeat("x", 1<<10) + `"],`
	c.expect("POST /pipeline", "["+strings.Repeat(echo, 4<<10)+`["EXISTS","k"]]`, `200 ...x"},{"result":0}]`)
}

func TestLargeRequestsShareMemory(t *testing.T) {
	a := startBare(t, func(o httpapi.Options) *httpapi.Server {
		o.MemoryMax = 1 << 20
		return httpapi.New(o)
	})
	large := strings.Repeat("x", 1<<20)
	c := a.dial(t, "any")
	c.expect("POST /set/k", large, "200 ...")
	slow := a.dial(t, "any")
	testenv.Eventually(t, "a reply finds no room", func() bool {
		// Whichever of the two comes second is refused.
		_ = slow.Close()
		slow = a.dial(t, "any")
		slow.begin("POST /set/other", 2*len(large))
		_, _ = io.WriteString(slow, large)
		got := c.expect("POST /pipeline", `[["GET","k"],["INCR","k"],["STRLEN","k"]]`, `200 ...{"error":"ERR value..."},{"result":1048576}]`)
		return strings.HasPrefix(got, `200 [{"error":"TOOLARGE the command has run`)
	})
	testenv.Must(t, slow.Close())
	testenv.Eventually(t, "the memory is given back", func() bool {
		return strings.Contains(c.expect("GET /get/k", "", "..."), large)
	})
}

func TestMaxClients(t *testing.T) {
	bothways.Run(t, testMaxClients)
}

func testMaxClients(t *testing.T) {
	a := startNode(t, "maxclients 2")
	a.dial(t, "any").expect("GET /ping", "", "200 ...")
	stranger := a.dial(t, "")
	stranger.expect("GET /ping", "", "401 ...")
	a.dial(t, "any").next(`503 {"error":"ERR max number of clients reached"}`)
	if v, _ := a.Dial(t).Receive(); v.Str != "ERR max number of clients reached" {
		t.Errorf("a RESP client got %v", v)
	}
	stranger.token = "any"
	stranger.expect("GET /info/stats", "", "200 ...rejected_connections:2...")
	testenv.Must(t, stranger.Close())
	testenv.Eventually(t, "there is room for another", func() bool {
		v, err := a.Dial(t).Do("PING")
		return err == nil && v.Str == "PONG"
	})
}

func TestSlowClients(t *testing.T) {
	t.Parallel()
	a := startBare(t, func(o httpapi.Options) *httpapi.Server { return httpapi.NewImpatient(o, 500*time.Millisecond) })
	silent, slow, idle, deaf := a.dial(t, "any"), a.dial(t, "any"), a.dial(t, "any"), a.dial(t, "any")
	slow.begin("POST /", 100)
	idle.send("GET /subscribe/c", "")
	deaf.send("POST /", `["EVAL","return string.rep('x',2e7)",0]`)
	slow.next("408 ...")
	if _, err := silent.in.ReadByte(); err != io.EOF {
		t.Errorf("a client without a header got %v", err)
	}
	expectEvents(t, bufio.NewReader(idle.response().Body), "data: subscribe,c,1", ":", ":")
	admin := a.Dial(t)
	testenv.Eventually(t, "the client that does not read is closed", func() bool {
		return !strings.Contains(do(t, admin, "CLIENT", "LIST"), deaf.LocalAddr().String())
	})
}

func expectEvents(t *testing.T, stream *bufio.Reader, events ...string) {
	t.Helper()
	for _, want := range events {
		line, _ := stream.ReadString('\n')
		end, err := stream.ReadString('\n')
		if !matches(line+end, want+"\n\n") {
			t.Fatalf("got %.200q (%v), want %q", line+end, err, want)
		}
	}
}

func (a api) subscribe(t *testing.T, path, confirmation string, headers ...string) (*client, *bufio.Reader) {
	c := a.dial(t, "any")
	c.send("POST "+path, "[]", headers...)
	stream := bufio.NewReader(c.response().Body)
	expectEvents(t, stream, confirmation)
	return c, stream
}

func TestSubscriptions(t *testing.T) {
	a := startNode(t, "user app on >pw +@all")
	admin := a.Dial(t)
	leaving, channel := a.subscribe(t, "/subscribe/a/b", "data: subscribe,a/b,1")
	_, pattern := a.subscribe(t, "/psubscribe/a?*", "data: psubscribe,a?*,1")
	for _, text := range []string{"1,é", ""} {
		do(t, admin, "PUBLISH", "a/b", text)
	}
	expectEvents(t, channel, "data: message,a/b,1,é", "data: message,a/b,")
	expectEvents(t, pattern, "data: pmessage,a?*,a/b,1,é", "data: pmessage,a?*,a/b,")

	a.dial(t, "app:pw").script(`
		GET /subscribe/a => 400 {"error":"NOPERM ...
		GET /subscribe/a%0Ab => 400 ...
		GET /subscribe => 400 ...
		GET /ping => 200 {"result":"PONG"}`)

	testenv.Must(t, leaving.Close())
	testenv.Eventually(t, "the subscription ends", func() bool { return do(t, admin, "PUBLISH", "a/b", "x") == "1" })
	_, stream := a.subscribe(t, "/subscribe/c", "data: subscribe,c,1")
	a.DismissListeners("of a gap")
	expectLastEvent(t, stream, "data: error,CLOSED,...")
}

func expectLastEvent(t *testing.T, stream *bufio.Reader, event string) {
	t.Helper()
	expectEvents(t, stream, event)
	if rest, err := io.ReadAll(stream); len(rest) > 0 || err != nil {
		t.Errorf("the stream goes on with %.200q (%v)", rest, err)
	}
}

// A stream has every message, or ends and says why.
func TestNoMessageIsSkipped(t *testing.T) {
	forBoth(t, func(t *testing.T, a api) {
		admin := a.Dial(t)
		encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
		_, encoded := a.subscribe(t, "/psubscribe/*", "data: psubscribe,Kg==,1", "Redoubt-Event-Encoding: base64")
		for _, m := range []struct{ channel, text, code string }{
			{"c", "x\ndata: message,c,forged", "UNFIT"},
			{"c", "x\ry", "UNFIT"},
			{"c", "\xff", "UNFIT"},
			{"c\ndata: d", "x", "UNFIT"},
			{"c,d", "", "UNFIT"},
			{"c", strings.Repeat("x", 1<<20), "TOOLARGE"},
		} {
			// Upstash's client sends this header, but does not decode events.
			_, plain := a.subscribe(t, "/psubscribe/*", "data: psubscribe,*,1", "Upstash-Encoding: base64")
			do(t, admin, "PUBLISH", m.channel, m.text)
			do(t, admin, "PUBLISH", "c", "after")
			expectLastEvent(t, plain, "data: error,"+m.code+",...")
			expectEvents(t, encoded, "data: pmessage,Kg==,"+encode(m.channel)+","+encode(m.text), "data: pmessage,Kg==,Yw==,YWZ0ZXI=")
		}
		if t.Name() == "TestNoMessageIsSkipped/node" {
			testenv.Contains(t, do(t, admin, "INFO", "stats"), "http_api_messages_dropped:6\r")
		}
		a.dial(t, "any").expect("GET /subscribe/c", "", "400 ...must be base64...", "Redoubt-Event-Encoding: hex")
	})
}

func TestSlowSubscriberIsClosed(t *testing.T) {
	a := startNode(t, "client-output-buffer-limit pubsub 1mb 0 0")
	admin := a.Dial(t)
	_, stream := a.subscribe(t, "/subscribe/c", "data: subscribe,c,1")
	text := strings.Repeat("x", 256<<10)
	for i := 0; do(t, admin, "PUBLISH", "c", text) == "1"; i++ {
		if i == 1000 {
			t.Fatal("the backlog has no limit")
		}
	}
	all, err := io.ReadAll(stream)
	testenv.Must(t, err)
	testenv.Contains(t, string(all[max(len(all)-200, 0):]), "data: error,CLOSED,")
}

func TestArgumentsAreLimitedByMemory(t *testing.T) {
	t.Parallel()
	body := `["EXISTS"` + strings.Repeat(",1", 1_100_000) + "]"
	for memory, want := range map[int64]string{64 << 20: "400 ...at most 1048576 arguments...", 128 << 20: `200 {"result":0}`} {
		startBare(t, func(o httpapi.Options) *httpapi.Server {
			o.MemoryMax = memory
			return httpapi.New(o)
		}).dial(t, "any").expect("POST /", body, want)
	}
}

// A login waits out an outage. A client that has left meanwhile may have sent its request again.
func TestRequestDoesNotRunAfterItsClientHasTimedOut(t *testing.T) {
	var outage sync.Once
	var server *httpapi.Server
	waiting, over := make(chan struct{}), make(chan struct{})
	a := startBare(t, func(o httpapi.Options) *httpapi.Server {
		connect := o.Connect
		o.Connect = func(p httpapi.Peer) (net.Conn, error) {
			outage.Do(func() { close(waiting); <-over })
			return connect(p)
		}
		server = httpapi.NewUnhurried(o)
		return server
	})
	c := a.dial(t, "any")
	c.send("POST /", `["INCR","n"]`)
	<-waiting
	_ = c.Close()
	close(over)
	testenv.Eventually(t, "the request has ended", func() bool { return server.Connections() == 0 })
	if n, err := a.Dial(t).Do("GET", "n"); err != nil || !n.IsNull() {
		t.Errorf("n is %v, %v", n, err)
	}
}
