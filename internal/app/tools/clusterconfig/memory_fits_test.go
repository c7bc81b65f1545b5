package clusterconfig

import "testing"

func TestMaxmemoryMustFitTheNode(t *testing.T) {
	for c, fits := range map[[3]string]bool{
		{"100", "100", "0"}: true, {"101", "100", "0"}: false, {"51", "100", "50"}: false, {"50", "100", "50"}: true,
		{"101", "100", "200"}: false, {"0", "100", "50"}: true, {"101", "", ""}: true,
	} {
		err := checkFits(map[string]string{"maxmemory": c[0], "total_system_memory": c[1], "lowest_memory_limit": c[2]})
		if (err == nil) != fits {
			t.Errorf("maxmemory, machine and limit of %q: %v", c, err)
		}
	}
}
