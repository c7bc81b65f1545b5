package clientid

import (
	"fmt"
	"testing"
)

func TestIDs(t *testing.T) {
	for range 1000 {
		here, other := NewSource(), NewSource()
		atMain, atStandalone := here.Next(false), here.Next(true)
		other.Next(true)
		other.Next(true)
		switch {
		case atMain != 1, here.Serial(atStandalone) != 2, here.Serial(here.ClusterID(atMain)) != 1:
			t.Fatalf("the ids %d and %d have lost their serial numbers", atMain, atStandalone)
		case here.ClusterID(atStandalone) != atStandalone, fmt.Sprintf("%.14g", float64(atStandalone)) != fmt.Sprint(atStandalone):
			t.Fatalf("%d does not stay as it is", atStandalone)
		case other.Serial(atStandalone) != 0, other.Serial(atMain) != 0, other.Serial(-1<<63) != 0:
			t.Fatalf("another process knows the id %d, or one that is no cluster id", atStandalone)
		}
	}
}
