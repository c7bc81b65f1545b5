package join

import (
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const recoveredID = "ours.2.5000"

// The settings are those that every recovery leaves behind: rejoin, and a join that names only the recovered node.
func TestRejoinYieldsOnlyALostCluster(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ other, wentOnBeside, want string }{
		"lost":                     {other: recoveredID, want: "recovered without it"},
		"went on":                  {other: recoveredID, wentOnBeside: recoveredID},
		"went on beside another":   {other: recoveredID, wentOnBeside: "ours.2.6000", want: "recovered without it"},
		"join names its own":       {other: "ours"},
		"join names a strange one": {other: "theirs.2.5000"},
	} {
		play(t, name, given(memberOf(3), rejoins, answers(otherAddr, ledBy("n2", c.other))), func(s *scene) {
			testenv.Must(s.t, s.dir.SetNotSuccessor(c.wentOnBeside))
			s.run(0)
			wantError(s.t, s.stopped, c.want)
			_, err := restart(s.t, s.Member)
			wantError(s.t, err, c.want)
		})
	}
}

func TestGiveWay(t *testing.T) {
	t.Parallel()
	m := openMember(t, Config{}, nil)
	testenv.Must(t, m.dir.SetClusterID("ours"))
	_, err := m.GiveWay("theirs", recoveredID)
	wantError(t, err, "is not in cluster theirs")
	_, err = m.GiveWay("ours", "theirs.2.5000")
	wantError(t, err, "was not recovered from")

	m = mustRestart(t, m)
	cause, err := m.GiveWay("ours", recoveredID)
	if err != nil || cause.By != recoveredID {
		t.Fatalf("%v, %v", cause, err)
	}
	if _, err = restart(t, m); faultOf(err) != life.Unusable {
		t.Errorf("the next start ends with %v", err)
	}
}
