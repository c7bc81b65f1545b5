package fault

import "strconv"

// ZoneCount is the number of zones that Options.ZoneRoundTrip makes.
const ZoneCount = 3

// zoneGroup returns the id of the group whose processes are in a zone. Zones are numbered from 1.
func zoneGroup(zone int) string { return strconv.Itoa(64000 + zone) }

// InZone returns a wrapper for a command that runs beside the clients. With Options.ZoneRoundTrip, the connections of
// that command to the nodes begin in the given zone, from 1 to ZoneCount. All other clients are next to every node.
func InZone(zone int) []string {
	return []string{"setpriv", "--regid", zoneGroup(zone), "--clear-groups"}
}
