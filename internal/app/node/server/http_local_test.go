package server

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestWhenTheHTTPPortIsLocalOnly(t *testing.T) {
	const onlyTLS = "port 0\ntls-port 6379\n"
	for file, want := range map[string]bool{
		onlyTLS: true, onlyTLS + "http-tls yes": false, onlyTLS + "http-tls no": false,
		onlyTLS + "standalone-port 6390": false, "tls-port 6380": false, "": false,
	} {
		cfg := config.New()
		_, err := cfg.ParseReader("test", strings.NewReader(file))
		testenv.Must(t, err)
		if got := httpIsLocalOnly(cfg); got != want {
			t.Errorf("%q: got %v", file, got)
		}
	}
}
