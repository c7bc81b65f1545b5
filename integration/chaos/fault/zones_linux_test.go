package fault

import (
	"encoding/binary"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyPacketsBetweenZonesAreDelayed(t *testing.T) {
	const syn, ack, relayHost, serverPort = 2, 16, 253, 6390
	r := &router{hub: new(os.File), hosts: map[byte]*routedHost{}}
	devices := map[byte]*os.File{hubHost: r.hub, relayHost: r.hub}
	for number, zone := range map[byte]int{1: 1, 2: 2, 4: 1} {
		devices[number] = new(os.File)
		r.hosts[number] = &routedHost{zone: zone, device: devices[number]}
	}
	for _, p := range []struct {
		what                  string
		from, to, mark, flags byte
		clientPort            uint16
		far                   bool
	}{
		{"nodes of two zones", 1, 2, 0, syn, 100, true},
		{"nodes of one zone", 1, 4, 0, syn, 100, false},
		{"a proxy dials another zone", hubHost, 1, 2, syn, 100, true},
		{"the same port dials its own zone", hubHost, 2, 2, syn, 100, false},
		{"the reply from afar", 1, hubHost, 0, ack, 100, true},
		{"the reply from nearby", 2, hubHost, 0, ack, 100, false},
		{"a last packet without a mark", hubHost, 1, 0, ack, 100, true},
		{"a reply to the relay", 1, relayHost, 0, ack, 100, false},
		{"a client without a zone reuses the port", hubHost, 1, 0, syn, 100, false},
		{"the reply to that client", 1, hubHost, 0, ack, 100, false},
		{"a node that is gone", 1, 3, 0, syn, 100, false},
	} {
		data := make([]byte, 40)
		data[0], data[1], data[9], data[15], data[19], data[33] = 0x45, p.mark<<2, unix.IPPROTO_TCP, p.from, p.to, p.flags
		ports := uint32(p.clientPort)<<16 | serverPort
		if p.to > nodeMax {
			ports = serverPort<<16 | uint32(p.clientPort)
		}
		binary.BigEndian.PutUint32(data[20:], ports)
		if to, far := r.route(data); to != devices[p.to] || far != p.far {
			t.Errorf("%s: the right device: %t, far: %t", p.what, to == devices[p.to], far)
		}
	}
}
