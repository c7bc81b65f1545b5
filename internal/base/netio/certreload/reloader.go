package certreload

import (
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// Settings selects the files and the TLS parameters for clients.
type Settings struct {
	Paths
	// ClientAuth is the policy for client certificates, which are verified against the CAs in Paths.
	ClientAuth tls.ClientAuthType
	Protocols  string // parsed by Versions
	Ciphers    string // parsed by Ciphers
	NoTickets  bool   // disables session resumption
	// TicketLife is how long a session can be resumed after its ticket was issued. With 0, only ticketKeyLife limits that.
	TicketLife time.Duration
}

const (
	reloadInterval = time.Second // minimum time between reads of the files
	// ticketKeyLife is how long a key encrypts new session tickets. It decrypts them for the same time again.
	ticketKeyLife = 24 * time.Hour
)

// Reloader holds the current certificates. It is safe for concurrent use and starts no goroutine.
type Reloader struct {
	settings func() Settings
	log      *slog.Logger
	now      func() time.Time

	current   atomic.Pointer[state]
	hosts     atomic.Pointer[Hosts]
	rejection atomic.Value // the text of the last periodic reload's error

	mu       sync.Mutex // held while reading the files; guards lastRead
	lastRead time.Time
}

// state is the result of one reload. It is immutable except for the last three fields, which Reloader.mu guards.
type state struct {
	keys     *Keys
	clients  *tls.Config
	settings Settings
	files    *contents
	// certificates is the result of listCertificates.
	certificates []Certificate

	tickets     [][32]byte // newest first
	ticketsMade time.Time
	logged      []time.Time // when the expiry of each of certificates was last logged
}

// renewTickets rotates the session ticket keys. Each state has its own, so that no session survives a certificate
// change. crypto/tls rotates keys only for a configuration that is never replaced.
func (s *state) renewTickets(now time.Time) {
	if len(s.tickets) > 0 && now.Sub(s.ticketsMade) < ticketKeyLife {
		return
	}
	var key [32]byte
	_, _ = rand.Read(key[:]) // never fails
	s.tickets, s.ticketsMade = append([][32]byte{key}, s.tickets[:min(1, len(s.tickets))]...), now
	s.clients.SetSessionTicketKeys(s.tickets)
}

// Open loads the files. The settings function is called on every reload and must not block.
func Open(settings func() Settings, log *slog.Logger) (*Reloader, error) {
	r := &Reloader{settings: settings, log: log, now: time.Now}
	r.hosts.Store(new(Hosts))
	return r, r.Reload()
}

// Keys returns the current certificates for a handshake between nodes.
func (r *Reloader) Keys() *Keys { return r.refresh().keys }

// Clients returns the current configuration for client connections. A client with a ticket from an older configuration
// has to present its certificate again.
func (r *Reloader) Clients() *tls.Config { return r.refresh().clients }

// Reload rereads the settings and the files. On error the previous certificates stay in use.
func (r *Reloader) Reload() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.current.Load()
	err := r.read()
	if old != nil && r.current.Load().settings != old.settings {
		return nil // The new settings are in effect, although perhaps beside the old certificate.
	}
	return err
}

// refresh returns the current state after reloading it if that is due. Other connections do not wait for a reload.
func (r *Reloader) refresh() *state {
	if r.mu.TryLock() {
		if r.now().Sub(r.lastRead) >= reloadInterval {
			r.logError(r.read())
			r.current.Load().renewTickets(r.now())
			r.logExpiries(r.current.Load())
		}
		r.mu.Unlock()
	}
	return r.current.Load()
}

func (r *Reloader) logError(err error) {
	if err == nil {
		r.rejection.Store("")
	} else if r.rejection.Swap(err.Error()) != err.Error() {
		r.log.Error("THE NEW TLS FILES ARE INVALID: the old certificates stay in use until this node is restarted", "err", err)
	}
}

// read loads the files. If the certificate in them is rejected, it still loads the CAs, since a node that fell behind
// in those would lock out its peers, or go on trusting a CA that was withdrawn.
func (r *Reloader) read() error {
	r.lastRead = r.now()
	s, old := r.settings(), r.current.Load()
	files, err := s.read()
	if err == nil {
		err = r.install(s, files)
	}
	if err == nil || old == nil || s.withoutCAs() != old.settings.withoutCAs() {
		return err
	}
	if trusted, caErr := (Paths{CA: s.CA, CADir: s.CADir}).read(); caErr == nil {
		kept := *old.files
		kept.authorities = trusted.authorities
		_ = r.install(s, &kept) // If the CAs are at fault too, that is reported once the certificate is mended.
	}
	return err
}

func (p Paths) withoutCAs() Paths {
	p.CA, p.CADir = "", ""
	return p
}

// install puts files into use, or changes nothing.
func (r *Reloader) install(s Settings, files *contents) (err error) {
	old := r.current.Load()
	if old != nil && old.settings == s && files.equal(old.files) {
		return nil
	}
	if s.Cert == "" {
		return errors.New("TLS needs tls-cert-file and tls-key-file")
	}
	next := &state{settings: s, files: files}
	if next.keys, err = s.parse(files); err != nil {
		return err
	}
	if old != nil {
		if err := r.checkRenewal(old.keys, next.keys); err != nil {
			return err
		}
	}
	if next.clients, err = s.serverConfig(next.keys); err != nil {
		return err
	}
	if s.TicketLife > 0 {
		limitTickets(next.clients, s.TicketLife, r.now)
	}
	next.certificates = listCertificates(next.keys)
	next.logged = make([]time.Time, len(next.certificates))
	next.renewTickets(r.now())
	r.current.Store(next)
	if leaf := next.keys.Server.Leaf; old != nil {
		r.log.Info("new connections use the new TLS files", "file", s.Cert, "subject", leaf.Subject.String(),
			"not_after", leaf.NotAfter.UTC().Format(time.RFC3339))
	}
	r.logDefect()
	r.logExpiries(next)
	return nil
}

// serverConfig builds the configuration of the client port.
func (s Settings) serverConfig(keys *Keys) (*tls.Config, error) {
	least, most, err := Versions(s.Protocols)
	if err != nil {
		return nil, fmt.Errorf("tls-protocols: %w", err)
	}
	ciphers, err := Ciphers(s.Ciphers)
	if err != nil {
		return nil, fmt.Errorf("tls-ciphers: %w", err)
	}
	if s.ClientAuth != tls.NoClientCert && keys.CAs == nil {
		return nil, errors.New("tls-auth-clients needs tls-ca-cert-file or tls-ca-cert-dir")
	}
	return &tls.Config{
		Certificates: []tls.Certificate{*keys.Server}, ClientAuth: s.ClientAuth, ClientCAs: keys.CAs,
		MinVersion: least, MaxVersion: most, CipherSuites: ciphers, SessionTicketsDisabled: s.NoTickets,
		// Small first records help a browser. A Redis client can do nothing with a part of a reply.
		DynamicRecordSizingDisabled: true,
	}, nil
}
