// Package loginuse is what a node says about the use of passwords with REDOUBT PASSWORDS, and what a proxy adds to that
// with REDOUBT LINK IDLE. Both are JSON. A password appears only as its SHA-256 hash, in hex.
//
// A report has ages instead of times, so that the reports of nodes whose clocks differ can be compared.
package loginuse

// Observer is the name of the connections on which a tool asks for reports. Their logins do not count as use, because
// the tool may need the very password whose last use it waits for.
const Observer = "redoubt-password-observer"

// Report is one node's record.
type Report struct {
	Node string `json:"node"`
	// SpanMillis is how far back the record is complete. It begins when the node starts, and later if the node has had
	// to forget a password.
	SpanMillis int64      `json:"span_ms"`
	Passwords  []Password `json:"passwords"`
	// SilentProxies has the hosts of the proxies that do not tell this node of their idle clients.
	SilentProxies []string `json:"silent_proxies,omitempty"`
}

// Password is a password that a user has, or has had and used.
type Password struct {
	User string `json:"user"`
	Hash string `json:"hash"`
	// Removed is set if the user no longer has the password. As in Redis, its connections stay open.
	Removed bool `json:"removed,omitempty"`
	// Clients has the latest use from each host, beginning with the open connections. More is set if there were too many
	// hosts to list.
	Clients []Client `json:"clients,omitempty"`
	More    bool     `json:"more,omitempty"`
}

// Client is the latest use of a password from one host.
type Client struct {
	// Addr is the client's address. It lacks the port if only the host is known.
	Addr string `json:"addr"`
	// Proxy is the host of the proxy that the client is behind, or empty.
	Proxy string `json:"proxy,omitempty"`
	// Open is set while the client is connected. Otherwise AgeMillis is the time since its connection has ended.
	Open      bool  `json:"open,omitempty"`
	AgeMillis int64 `json:"age_ms"`
}

// Idle stands for the clients of a proxy that have logged in from one host with one password, and have no connection to
// a node now. That is the state of a client which has sent nothing since its node was lost.
type Idle struct {
	User string `json:"user"`
	Hash string `json:"hash"`
	// Addr is that of one of these clients, or empty for a Unix socket.
	Addr string `json:"addr,omitempty"`
}

// A list of Idle has at most IdleMax elements, and IdleBytesMax bytes as JSON.
const (
	IdleMax      = 256
	IdleBytesMax = 64 << 10
)
