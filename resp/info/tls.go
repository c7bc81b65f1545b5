package info

import (
	"fmt"
	"strings"
	"time"
	"unicode"
)

// Certificate describes a TLS certificate that the node uses. DaysLeft is negative once it has expired.
type Certificate struct {
	Use      string
	Subject  string
	NotAfter time.Time
	DaysLeft int
}

// TLS writes the section of that name. There must be a certificate, and the first must be the earliest to expire.
func (t *Text) TLS(certificates []Certificate) {
	t.Field("tls_certificate_days_left", certificates[0].DaysLeft)
	for i, c := range certificates {
		subject := strings.Map(func(r rune) rune { // Clients split the value at these.
			if r == ',' || r == '=' || r == ':' || unicode.IsControl(r) {
				return '_'
			}
			return r
		}, c.Subject)
		t.Field(fmt.Sprint("tls_certificate", i),
			fmt.Sprintf("use=%s,days_left=%d,not_after=%d,subject=%s", c.Use, c.DaysLeft, c.NotAfter.Unix(), subject))
	}
}
