package clusterclient

import (
	"crypto/tls"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestCertificateAtAnAnnouncedAddress(t *testing.T) {
	ca, stranger := testcert.SelfSigned(t, "ca", time.Hour), testcert.SelfSigned(t, "stranger", time.Hour)
	caFile, _ := ca.Write(filepath.Join(t.TempDir(), "ca"), filepath.Join(t.TempDir(), "key"))
	loopback, byName := net.IPv4(127, 0, 0, 1), []string{"other.test:1", "given.test:1"}
	for name, tc := range map[string]struct {
		cert      *testcert.Cert
		options   Options
		alsoGiven bool
		want      bool
	}{
		"for the address":              {ca.Issue("node.test", loopback), Options{Given: byName}, false, true},
		"for a given name":             {ca.Issue("given.test"), Options{Given: byName}, false, true},
		"for another name":             {ca.Issue("node.test"), Options{Given: byName}, false, false},
		"of another authority":         {stranger.Issue("given.test", loopback), Options{Given: byName}, false, false},
		"for a given IP address":       {ca.Issue("node.test", net.IPv4(127, 0, 0, 2)), Options{Given: []string{"127.0.0.2:1"}}, false, false},
		"at an address that was given": {ca.Issue("given.test"), Options{Given: byName}, true, false},
		"for --sni":                    {ca.Issue("sni.test"), Options{Given: byName, ServerName: "sni.test"}, false, true},
		"for the address, with --sni":  {ca.Issue("node.test", loopback), Options{Given: byName, ServerName: "sni.test"}, false, true},
		"given, and not for --sni":     {ca.Issue("node.test", loopback), Options{ServerName: "sni.test"}, true, false},
	} {
		addr := testenv.Serve(t, func(nc net.Conn) {
			_ = tls.Server(nc, &tls.Config{Certificates: []tls.Certificate{tc.cert.Certificate}}).Handshake()
		})
		o := tc.options
		o.TLS, o.Files.CA = true, caFile
		if tc.alsoGiven {
			o.Given = append([]string{addr}, o.Given...)
		}
		c, err := Dial(t.Context(), addr, o)
		if err == nil {
			_ = c.Close()
		}
		if (err == nil) != tc.want || err != nil && !as[*tls.CertificateVerificationError](err) {
			t.Errorf("a certificate %s: %v", name, err)
		}
	}
}
