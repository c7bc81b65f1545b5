package recovery

import (
	"crypto/tls"
	"errors"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
)

func TestForcePassesOnlyOverALockout(t *testing.T) {
	for refusal, passed := range map[error]bool{
		clusterclient.ErrPassword: true,
		&tls.CertificateVerificationError{Err: errors.New("another CA")}: true,
		&clusterclient.Refusal{Text: "LOADING the data"}:                 false,
	} {
		plain, forced := Options{}.checkRefusals([]error{refusal}), Options{Force: true}.checkRefusals([]error{refusal})
		if plain == nil || (forced == nil) != passed {
			t.Errorf("%v: %v, and with force %v", refusal, plain, forced)
		}
	}
}

// The command may be unable to reach the client port of a member that answers at its peer port.
func TestRefusalAtThePeerPortCounts(t *testing.T) {
	for _, refuses := range []bool{false, true} {
		other := cluster.MemberStatus{ID: "n2", State: cluster.StateUnreachable, Refuses: refuses}
		v := views{"n1:6379": {Members: []cluster.MemberStatus{{ID: "n1"}, other}}}
		if err := v.checkPeers(); (err != nil) != refuses {
			t.Errorf("refuses %t: %v", refuses, err)
		}
	}
}
