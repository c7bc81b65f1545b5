package certreload

import (
	"crypto/tls"
	"encoding/binary"
	"time"
)

// limitTickets puts into each session ticket the time at which it expires, in Unix milliseconds. A client that presents
// an expired ticket makes a full handshake.
func limitTickets(c *tls.Config, life time.Duration, now func() time.Time) {
	c.WrapSession = func(conn tls.ConnectionState, session *tls.SessionState) ([]byte, error) {
		session.Extra = [][]byte{binary.BigEndian.AppendUint64(nil, uint64(now().Add(life).UnixMilli()))}
		return c.EncryptTicket(conn, session)
	}
	c.UnwrapSession = func(ticket []byte, conn tls.ConnectionState) (*tls.SessionState, error) {
		session, err := c.DecryptTicket(ticket, conn)
		if session == nil || len(session.Extra) != 1 || len(session.Extra[0]) != 8 {
			return nil, err
		}
		if now().UnixMilli() > int64(binary.BigEndian.Uint64(session.Extra[0])) {
			return nil, nil
		}
		return session, nil
	}
}
