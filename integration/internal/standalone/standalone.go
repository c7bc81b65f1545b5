// Package standalone is a client of a node's standalone port that checks the replies.
package standalone

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Client is a connection to a node's standalone port. It never reconnects.
type Client struct {
	*respclient.Conn
	T *testing.T
}

// Next checks the next reply or push. A want that ends in "..." is a prefix.
func (c Client) Next(want string) {
	c.T.Helper()
	v, err := c.Receive()
	testenv.Must(c.T, err)
	prefix, open := strings.CutSuffix(want, "...")
	if got := talk.FlatText(v); got != want && (!open || !strings.HasPrefix(got, prefix)) {
		c.T.Errorf("got %q, want %q", got, want)
	}
}

// SendLine sends a command, whose words are separated by spaces.
func (c Client) SendLine(line string) {
	c.T.Helper()
	testenv.Must(c.T, c.Send(strings.Fields(line)...))
}

// Expect sends a command and checks its reply.
func (c Client) Expect(line, want string) {
	c.T.Helper()
	c.SendLine(line)
	c.Next(want)
}

// ExpectMaster checks what the node says of itself.
func (c Client) ExpectMaster(n *testcluster.Node) {
	c.T.Helper()
	_, port := talk.SplitAddr(c.T, n.StandaloneAddr)
	testenv.Contains(c.T, talk.MustDo(c.T, c.Conn, "INFO").Str,
		"role:master", "connected_slaves:0", "redis_mode:standalone", "cluster_enabled:0", "tcp_port:"+port)
	testenv.Contains(c.T, talk.FlatText(talk.MustDo(c.T, c.Conn, "HELLO")), "mode standalone role master")
	if v := talk.MustDo(c.T, c.Conn, "ROLE"); len(v.Elems) != 3 || v.Elems[0].Str != "master" || len(v.Elems[2].Elems) > 0 {
		c.T.Errorf("ROLE at %s: %s", n.ID, talk.FlatText(v))
	}
}

// ExpectClosed checks that the node has closed the connection.
func (c Client) ExpectClosed() {
	c.T.Helper()
	if v, err := c.Receive(); !errors.Is(err, io.EOF) {
		c.T.Errorf("got %q, %v; want the end of the connection", talk.FlatText(v), err)
	}
}

// Text returns the reply to a command, whose words are separated by spaces.
func (c Client) Text(line string) string {
	c.T.Helper()
	c.SendLine(line)
	v, err := c.Receive()
	testenv.Must(c.T, err)
	return talk.FlatText(v)
}

// ExpectScript runs a Lua script and checks its reply.
func (c Client) ExpectScript(source, want string) {
	c.T.Helper()
	testenv.Must(c.T, c.Send("EVAL", source, "0"))
	c.Next(want)
}

// ListedIDs returns the ids that CLIENT LIST shows for some filters.
func (c Client) ListedIDs(filters string) string {
	c.T.Helper()
	var ids []string
	for field := range strings.FieldsSeq(c.Text("CLIENT LIST " + filters)) {
		if id, ok := strings.CutPrefix(field, "id="); ok {
			ids = append(ids, id)
		}
	}
	return strings.Join(ids, " ")
}

// SendAll sends commands that are separated by "; ".
func (c Client) SendAll(lines string) {
	c.T.Helper()
	for line := range strings.SplitSeq(lines, "; ") {
		c.SendLine(line)
	}
}

// NextAll checks replies that are separated by "; ".
func (c Client) NextAll(replies string) {
	c.T.Helper()
	for reply := range strings.SplitSeq(replies, "; ") {
		c.Next(reply)
	}
}

// Dial connects to a node's standalone port.
func Dial(t *testing.T, n *testcluster.Node) Client {
	return Client{talk.DialEitherWay(t, n.StandaloneAddr), t}
}
