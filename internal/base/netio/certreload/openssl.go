package certreload

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// opensslName maps an OpenSSL name to its TLS identifier.
type opensslName struct {
	name string
	id   uint16
}

var protocols = []opensslName{{"TLSv1", tls.VersionTLS10}, {"TLSv1.1", tls.VersionTLS11}, {"TLSv1.2", tls.VersionTLS12}, {"TLSv1.3", tls.VersionTLS13}}

// Versions parses tls-protocols, which must be a contiguous range of TLSv1, TLSv1.1, TLSv1.2 and TLSv1.3. The default
// is 1.2 and 1.3.
func Versions(text string) (least, most uint16, err error) {
	named := strings.Fields(text)
	if len(named) == 0 {
		return tls.VersionTLS12, tls.VersionTLS13, nil
	}
	has := make([]bool, len(protocols))
	for _, n := range named {
		i := slices.IndexFunc(protocols, func(p opensslName) bool { return strings.EqualFold(p.name, n) })
		if i < 0 {
			return 0, 0, fmt.Errorf("%q must be TLSv1, TLSv1.1, TLSv1.2 or TLSv1.3", n)
		}
		has[i] = true
	}
	first := slices.Index(has, true)
	last := len(has) - 1
	for !has[last] {
		last--
	}
	if slices.Contains(has[first:last+1], false) {
		return 0, 0, errors.New("the versions must be consecutive")
	}
	return protocols[first].id, protocols[last].id, nil
}

// suites lists the secure cipher suites up to TLS 1.2 by their OpenSSL names.
var suites = []opensslName{
	{"ECDHE-ECDSA-AES128-GCM-SHA256", tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256},
	{"ECDHE-RSA-AES128-GCM-SHA256", tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256},
	{"ECDHE-ECDSA-AES256-GCM-SHA384", tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384},
	{"ECDHE-RSA-AES256-GCM-SHA384", tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384},
	{"ECDHE-ECDSA-CHACHA20-POLY1305", tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256},
	{"ECDHE-RSA-CHACHA20-POLY1305", tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256},
	{"ECDHE-ECDSA-AES128-SHA", tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA},
	{"ECDHE-RSA-AES128-SHA", tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA},
	{"ECDHE-ECDSA-AES256-SHA", tls.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA},
	{"ECDHE-RSA-AES256-SHA", tls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA},
}

// neverOffered lists cipher classes that are never offered. Excluding them, as the example in redis.conf does, is
// accepted.
var neverOffered = []string{"LOW", "MEDIUM", "EXP", "EXPORT", "NULL", "aNULL", "eNULL", "MD5", "RC4", "DES", "3DES", "PSK", "SRP", "DSS", "aDSS", "DH", "kRSA", "SSLv2", "SSLv3"}

// Ciphers parses tls-ciphers: cipher names or DEFAULT, separated by colons, spaces or commas. "!CLASS" may exclude a
// class that is never offered anyway. It returns nil for the default.
func Ciphers(text string) ([]uint16, error) {
	var ids []uint16
	all := false
	for _, w := range strings.FieldsFunc(text, func(r rune) bool { return r == ':' || r == ' ' || r == ',' }) {
		i := slices.IndexFunc(suites, func(s opensslName) bool { return s.name == w })
		switch {
		case i >= 0:
			ids = append(ids, suites[i].id)
		case w == "DEFAULT" || w == "HIGH":
			all = true
		case strings.HasPrefix(w, "!") && slices.Contains(neverOffered, w[1:]):
		default:
			return nil, fmt.Errorf("%q is not supported: choose from %s, or DEFAULT", w, suiteNames())
		}
	}
	if all {
		return nil, nil
	}
	return ids, nil
}

func suiteNames() string {
	names := make([]string, len(suites))
	for i, s := range suites {
		names[i] = s.name
	}
	return strings.Join(names, ":")
}

// tls13Suites are always offered, because crypto/tls does not make them configurable.
var tls13Suites = []string{"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"}

// CheckSuites validates tls-ciphersuites, which must be empty or list all three TLS 1.3 suites.
func CheckSuites(text string) error {
	named := strings.FieldsFunc(text, func(r rune) bool { return r == ':' || r == ' ' || r == ',' })
	slices.Sort(named)
	if len(named) == 0 || slices.Equal(slices.Compact(named), tls13Suites) {
		return nil
	}
	return fmt.Errorf("TLS 1.3 always offers %s: leave it empty", strings.Join(tls13Suites, ":"))
}
