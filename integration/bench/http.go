//go:build linux

package main

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/httpcall"
)

// overRESP is the system that the HTTP API is compared with. A ratio is the result of HTTP divided by that of RESP.
const overRESP = "RESP"

// httpAPI measures one cluster at both of its ports.
func (b *bench) httpAPI() {
	b.table = table{ratios: 2, columns: loadColumns}
	o := b.redoubtOptions(b.nodes)
	o.HTTPAPIPorts = true
	viaRESP := b.startCluster(overRESP, o)
	viaHTTP := *viaRESP
	viaHTTP.name = redoubt
	for range b.rounds {
		for _, w := range workloads["matrix"][:2] {
			for _, at := range b.shapes(w, b.sizes[0], b.keys[0]) {
				if b.selected(w, at) {
					viaRESP.fill(w.fill, at)
					viaHTTP.measure(w, at)
					viaRESP.measure(w, at)
				}
			}
		}
	}
}

// httpClient sends each batch as one pipeline. Like respClient, it does not decode the replies.
type httpClient struct {
	conn     net.Conn
	rd       *bufio.Reader
	request  []byte
	response bytes.Buffer
}

func dialHTTP(addr string) (client, error) {
	conn, err := net.DialTimeout("tcp", addr, dialTimeout)
	if err != nil {
		return nil, err
	}
	return &httpClient{conn: conn, rd: bufio.NewReader(conn)}, conn.SetDeadline(time.Now().Add(loadMax))
}

func (c *httpClient) close() { _ = c.conn.Close() } // the load is over

// add relies on words that have no control characters.
func (c *httpClient) add(words []string) {
	c.request = append(c.request, ",["...)
	for _, word := range words {
		if strings.ContainsAny(word, `"\`) {
			word = jsonEscapes.Replace(word)
		}
		c.request = append(append(append(c.request, '"'), word...), `",`...)
	}
	c.request[len(c.request)-1] = ']'
}

var jsonEscapes = strings.NewReplacer(`"`, `\"`, `\`, `\\`)

func (c *httpClient) flush() error {
	c.request[0] = '['
	_, err := c.conn.Write(httpcall.Request("/pipeline", "bench", append(c.request, ']')))
	c.request = c.request[:0]
	if err != nil {
		return err
	}
	response, err := http.ReadResponse(c.rd, nil)
	if err != nil {
		return err
	}
	c.response.Reset()
	if _, err := c.response.ReadFrom(response.Body); err != nil {
		return err
	}
	if body := c.response.Bytes(); bytes.Contains(body, []byte(`"error":`)) || bytes.Contains(body, []byte(":null")) {
		return fmt.Errorf("%w: %.200s", errReply, body)
	}
	return nil
}
