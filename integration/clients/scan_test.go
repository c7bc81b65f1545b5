package clients

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/standalone"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Each page comes from another node, the leader dies halfway, and the cursor passes through a double and Lua's format.
func TestScanGoesOnAtOtherNodesAndAfterAFailover(t *testing.T) {
	t.Parallel()
	const keys = 400
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true})
	nodes := append(c.Followers(), c.Leader())
	fill := fmt.Sprintf("for i = 1, %d do redis.call('set', 'k' .. i, 1) end return 1", keys)
	standalone.Dial(t, nodes[0]).ExpectScript(fill, "1")
	seen := map[string]bool{}
	for page, cursor := 0, 0.0; page == 0 || cursor != 0; page++ {
		if page == 20 {
			nodes[2].Kill9()
			nodes = nodes[:2]
			c.Leader()
		}
		client := standalone.Dial(t, nodes[page%len(nodes)])
		client.Expect(fmt.Sprintf("SET new%d 1", page), "OK")
		reply := strings.Fields(client.Text(fmt.Sprintf("SCAN %.14g MATCH k*", cursor)))
		var err error
		cursor, err = strconv.ParseFloat(reply[0], 64)
		testenv.Must(t, err)
		for _, key := range reply[1:] {
			seen[key] = true
		}
	}
	if len(seen) != keys || len(nodes) != 2 {
		t.Errorf("the scan has found %d keys, and ended with %d nodes", len(seen), len(nodes))
	}
}
