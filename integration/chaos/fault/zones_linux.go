package fault

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/redoubtdb/redoubt/integration/internal/finetimer"
)

const (
	packetBytesMax = 32 << 10 // Large packets save system calls.
	// packetsQueuedMax bounds the packets that wait in a device, and those on their way between zones.
	packetsQueuedMax = 4096
	noZone           = 0
)

// router takes the place of the bridge if there are zones, because many kernels lack the module that delays packets.
// Each namespace has a TUN device, and the router carries their packets. Unlike a relay of TCP, a router leaves
// addresses and connections as they are, so the faults of the network work as they do on the bridge.
type router struct {
	oneWay  time.Duration
	hub     *os.File
	delayed chan packet // is in the order of due, since all packets wait equally long
	closing chan struct{}
	wg      sync.WaitGroup

	mu    sync.Mutex
	hosts map[byte]*routedHost // by the last byte of the address
}

// routedHost is the namespace of a node.
type routedHost struct {
	netns  string
	zone   int
	device *os.File
	// clientZones has the zone of each connection from the clients' namespace, by the port there.
	clientZones [1 << 16]uint8
}

type packet struct {
	data []byte
	to   *os.File
	due  time.Time
}

// startRouter makes the device of the clients' namespace.
func startRouter(roundTrip time.Duration) (*router, error) {
	timer, err := finetimer.New()
	if err != nil {
		return nil, err
	}
	r := &router{
		oneWay: roundTrip / 2, hosts: map[byte]*routedHost{},
		delayed: make(chan packet, packetsQueuedMax), closing: make(chan struct{}),
	}
	r.wg.Go(func() { r.deliver(timer) })
	if r.hub, err = r.openDevice(bridge); err == nil {
		err = markZones()
	}
	if err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

// markZones writes the zone of InZone into the DSCP field of packets. All clients thus keep one address.
func markZones() error {
	rules := "table ip zones { chain marks { type filter hook output priority 0; "
	for zone := 1; zone <= ZoneCount; zone++ {
		rules += fmt.Sprintf("meta skgid %s ip dscp set %d; ", zoneGroup(zone), zone)
	}
	return steps(nft(clients, rules+"}; }"))
}

// openDevice makes a TUN device, and routes its packets until the file is closed, which deletes the device.
func (r *router) openDevice(name string) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("zones need /dev/net/tun: %w", err)
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	device := os.NewFile(uintptr(fd), name)
	err = tool("ip", "link", "set", name, "mtu", strconv.Itoa(packetBytesMax), "txqueuelen", strconv.Itoa(packetsQueuedMax))
	if err != nil {
		return nil, errors.Join(err, device.Close())
	}
	r.wg.Go(func() {
		buf := make([]byte, packetBytesMax)
		for n, err := device.Read(buf); err == nil; n, err = device.Read(buf) {
			r.forward(buf[:n])
		}
	})
	return device, nil
}

// connect gives a namespace its eth0, in the zone that has the fewest nodes.
func (r *router) connect(netns, ip string) error {
	name := "tun-" + netns
	device, err := r.openDevice(name)
	if err != nil {
		return err
	}
	r.mu.Lock()
	var nodes [ZoneCount]int
	for _, h := range r.hosts {
		nodes[h.zone-1]++
	}
	zone := 1 + slices.Index(nodes[:], slices.Min(nodes[:]))
	r.hosts[net.ParseIP(ip).To4()[3]] = &routedHost{netns: netns, zone: zone, device: device}
	r.mu.Unlock()
	return tool("ip", "link", "set", name, "netns", netns, "name", "eth0")
}

func (r *router) disconnect(netns string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for number, h := range r.hosts {
		if h.netns == netns {
			_ = h.device.Close() // A device has nothing to flush.
			delete(r.hosts, number)
		}
	}
}

func (r *router) close() {
	r.mu.Lock()
	for _, h := range r.hosts {
		_ = h.device.Close()
	}
	r.mu.Unlock()
	_ = r.hub.Close()
	close(r.closing)
	r.wg.Wait()
}

// forward loses the packets that it cannot pass on, as any network does.
func (r *router) forward(data []byte) {
	to, far := r.route(data)
	switch {
	case to == nil:
	case far:
		select {
		case r.delayed <- packet{bytes.Clone(data), to, time.Now().Add(r.oneWay)}:
		default:
		}
	default:
		_, _ = to.Write(data)
	}
}

// route returns the device of a packet's receiver, if there is one, and whether the packet goes to another zone.
func (r *router) route(data []byte) (to *os.File, far bool) {
	const ipHeaderBytes, tcpFlagsAt, tcpSYN = 20, 13, 2
	if len(data) < ipHeaderBytes || data[0]>>4 != 4 {
		return nil, false
	}
	sender, receiver, dscp := data[15], data[19], data[1]>>2
	tcp := data[min(len(data), 4*int(data[0]&0xf)):]
	isTCP := data[9] == unix.IPPROTO_TCP && len(tcp) > tcpFlagsAt

	r.mu.Lock()
	defer r.mu.Unlock()
	source, target := r.hosts[sender], r.hosts[receiver]
	switch {
	case source != nil && target != nil:
		return target.device, source.zone != target.zone
	case target != nil && isTCP && sender == hubHost:
		port := binary.BigEndian.Uint16(tcp)
		if tcp[tcpFlagsAt]&tcpSYN != 0 { // The last packets of a closed socket have no mark.
			target.clientZones[port] = dscp
		}
		return target.device, target.isFarFrom(port)
	case target != nil:
		return target.device, false
	case source != nil && receiver > nodeMax:
		return r.hub, isTCP && receiver == hubHost && source.isFarFrom(binary.BigEndian.Uint16(tcp[2:]))
	}
	return nil, false
}

func (h *routedHost) isFarFrom(clientPort uint16) bool {
	zone := int(h.clientZones[clientPort])
	return zone != noZone && zone != h.zone
}

func (r *router) deliver(timer *finetimer.Timer) {
	defer timer.Close()
	for {
		select {
		case p := <-r.delayed:
			timer.SleepUntil(p.due)
			_, _ = p.to.Write(p.data)
		case <-r.closing:
			return
		}
	}
}
