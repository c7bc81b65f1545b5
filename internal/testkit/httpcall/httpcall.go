// Package httpcall is a client of the HTTP API for tests. It shares no code with the server, and never repeats a
// request. A Client keeps one connection, and belongs to one goroutine.
package httpcall

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// ErrNotSent wraps the error of a request for which no connection could be made.
var ErrNotSent = errors.New("not sent")

// Client sends requests to one address.
type Client struct {
	Addr, Token string
	// Timeout bounds each request.
	Timeout time.Duration
	// Dial, if not nil, replaces TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	conn net.Conn
	in   *bufio.Reader
}

// Close closes the connection. The next request opens another.
func (c *Client) Close() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// Do runs one command. An error reply is a Value, whatever its status.
func (c *Client) Do(args ...string) (respclient.Value, error) { return c.post("/", args) }

// Pipeline returns an array with a reply for each command, or one error reply for all.
func (c *Client) Pipeline(commands ...[]string) (respclient.Value, error) {
	return c.post("/pipeline", commands)
}

// Transaction returns what EXEC would.
func (c *Client) Transaction(commands ...[]string) (respclient.Value, error) {
	return c.post("/multi-exec", commands)
}

func (c *Client) post(path string, commands any) (respclient.Value, error) {
	body, err := json.Marshal(commands)
	if err == nil {
		body, err = c.roundTrip(path, body)
	}
	if err != nil {
		c.Close()
		return respclient.Value{}, err
	}
	var decoded any
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	if err := d.Decode(&decoded); err != nil {
		return respclient.Value{}, fmt.Errorf("%w: %.200q", respclient.ErrProtocol, body)
	}
	return valueOf(decoded), nil
}

func (c *Client) connect() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
	defer cancel()
	if c.Dial != nil {
		c.conn, err = c.Dial(ctx, c.Addr)
	} else {
		c.conn, err = new(net.Dialer).DialContext(ctx, "tcp", c.Addr)
	}
	if err != nil {
		c.conn = nil
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	c.in = bufio.NewReader(c.conn)
	return nil
}

// Request returns a request as it is sent. It names localhost, which a server without a password demands.
func Request(path, token string, body []byte) []byte {
	return fmt.Appendf(nil, "POST %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n"+
		"Content-Type: application/json\r\nUpstash-Encoding: base64\r\nContent-Length: %d\r\n\r\n%s",
		path, token, len(body), body)
}

func (c *Client) roundTrip(path string, body []byte) ([]byte, error) {
	if c.conn == nil {
		if err := c.connect(); err != nil {
			return nil, err
		}
	}
	_ = c.conn.SetDeadline(time.Now().Add(c.Timeout)) // If it fails, so does the write.
	if _, err := c.conn.Write(Request(path, c.Token, body)); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return nil, err
	}
	if response.Close {
		defer c.Close()
	}
	return io.ReadAll(response.Body)
}

func valueOf(decoded any) respclient.Value {
	switch v := decoded.(type) {
	case json.Number:
		n, _ := v.Int64()
		return respclient.Value{Kind: respclient.Int, Int: n}
	case string:
		if v == "OK" {
			return respclient.Value{Kind: respclient.Simple, Str: v}
		}
		text, err := base64.StdEncoding.DecodeString(v)
		if err != nil {
			return respclient.Value{Kind: respclient.Error, Str: "not in base64: " + v}
		}
		return respclient.Value{Kind: respclient.Bulk, Str: string(text)}
	case []any:
		array := respclient.Value{Kind: respclient.Array}
		for _, element := range v {
			array.Elems = append(array.Elems, valueOf(element))
		}
		return array
	case map[string]any:
		if text, failed := v["error"].(string); failed {
			return respclient.Value{Kind: respclient.Error, Str: text}
		}
		return valueOf(v["result"])
	}
	return respclient.Value{Kind: respclient.Null}
}
