package certreload

import (
	"crypto/tls"
	"slices"
	"testing"
)

func TestVersions(t *testing.T) {
	for text, want := range map[string][2]uint16{
		"":                             {tls.VersionTLS12, tls.VersionTLS13},
		"TLSv1.3":                      {tls.VersionTLS13, tls.VersionTLS13},
		"tlsv1.3 TLSv1.2":              {tls.VersionTLS12, tls.VersionTLS13},
		"TLSv1 TLSv1.1 TLSv1.2":        {tls.VersionTLS10, tls.VersionTLS12},
		"TLSv1.1 TLSv1.3":              {},
		"SSLv3":                        {},
		"TLSv1.2,TLSv1.3":              {},
		"TLSv1.3 TLSv1.2 TLSv1.1 none": {},
	} {
		least, most, err := Versions(text)
		if least != want[0] || most != want[1] || (err == nil) != (want[0] != 0) {
			t.Errorf("%q: %x to %x, %v; want %x", text, least, most, err, want)
		}
	}
}

func TestCiphers(t *testing.T) {
	for text, want := range map[string]int{
		"": 0, "DEFAULT:!MEDIUM": 0, "HIGH:!aNULL:!MD5": 0,
		"ECDHE-RSA-AES256-GCM-SHA384:ECDHE-ECDSA-AES256-GCM-SHA384": 2, "ECDHE-RSA-AES128-SHA": 1,
		"AES256-SHA": -1, "!AES": -1, "DEFAULT:@STRENGTH": -1, "kEECDH+AESGCM": -1,
	} {
		ids, err := Ciphers(text)
		if (err != nil) != (want < 0) || err == nil && len(ids) != want {
			t.Errorf("%q: %x, %v; want %d", text, ids, err, want)
		}
	}
	for _, s := range tls.CipherSuites() { // Every suite that crypto/tls considers secure needs a name.
		old := slices.Contains(s.SupportedVersions, tls.VersionTLS12)
		if old != slices.ContainsFunc(suites, func(w opensslName) bool { return w.id == s.ID }) && s.Name != "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256" {
			t.Errorf("%s has a name here: %v", s.Name, !old)
		}
	}
}

func TestTLS13Suites(t *testing.T) {
	for text, want := range map[string]bool{
		"": true, "TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256": true, "TLS_AES_256_GCM_SHA384": false,
	} {
		if err := CheckSuites(text); (err == nil) != want {
			t.Errorf("%q: %v", text, err)
		}
	}
}
