package fault

import (
	"errors"
	"fmt"
	"net"
	"strconv"
)

const (
	hubHost = 254 // host number of this program; each node uses its own number
	nodeMax = 250

	respPort = "6379"
	raftPort = "7379"

	nftTable = "chaos"
	nftChain = "in"
	nftHook  = "{ type filter hook input priority 0; }"
)

// namespaces gives each node a network namespace, connected by a veth pair to a bridge in this program's namespace.
// nftables rules drop packets on arrival.
type namespaces struct {
	router *router // replaces the bridge and the veth pairs, unless it is nil
}

func newNetwork(o Options) (_ network, err error) {
	if !o.Isolated {
		return loopback{}, nil
	}
	var ns namespaces
	if o.ZoneRoundTrip > 0 {
		ns.router, err = startRouter(o.ZoneRoundTrip)
	} else {
		err = tool("ip", "link", "add", bridge, "type", "bridge")
	}
	if err != nil {
		return ns, err
	}
	return ns, steps(
		words("ip", "addr", "add", host(hubHost)+"/24", "dev", bridge),
		words("ip", "link", "set", bridge, "up"),
		nft(clients, "add", "table", "inet", nftTable),
		nft(clients, "add", "chain", "inet", nftTable, nftChain, nftHook),
	)
}

// clients is a pseudo-node for this program, where the workload clients run.
var clients = &Node{ID: clientsID, ip: host(hubHost)}

func (namespaces) clients() *Node { return clients }

func host(number int) string { return subnet + "." + strconv.Itoa(number) }

func words(w ...string) []string { return w }

// steps runs system commands in order and stops at the first error.
func steps(commands ...[]string) error {
	for _, c := range commands {
		if err := tool(c[0], c[1:]...); err != nil {
			return err
		}
	}
	return nil
}

func (ns namespaces) add(id string, number int) (ip, resp, raft string, err error) {
	if number > nodeMax {
		return "", "", "", fmt.Errorf("no more than %d nodes in one run", nodeMax)
	}
	ip = host(number)
	if err := ns.create(id, ip); err != nil {
		return "", "", "", err
	}
	node := &Node{netns: id}
	err = steps(
		words("ip", "-n", id, "addr", "add", ip+"/24", "dev", "eth0"),
		words("ip", "-n", id, "link", "set", "eth0", "up"),
		words("ip", "-n", id, "link", "set", "lo", "up"),
		nft(node, "add", "table", "inet", nftTable),
		nft(node, "add", "chain", "inet", nftTable, nftChain, nftHook),
	)
	return ip, net.JoinHostPort(ip, respPort), net.JoinHostPort(ip, raftPort), err
}

// create makes a namespace with the device eth0.
func (ns namespaces) create(id, ip string) error {
	if err := tool("ip", "netns", "add", id); err != nil {
		return err
	}
	if ns.router != nil {
		return ns.router.connect(id, ip)
	}
	veth := "veth-" + id
	return steps(
		words("ip", "link", "add", veth, "type", "veth", "peer", "name", "eth0", "netns", id),
		words("ip", "link", "set", veth, "master", bridge, "up"),
	)
}

// remove deletes the namespace, which also deletes its veth pair.
func (ns namespaces) remove(id string) error {
	if ns.router != nil {
		ns.router.disconnect(id)
	}
	return tool("ip", "netns", "delete", id)
}

func (ns namespaces) close() {
	if ns.router != nil {
		ns.router.close()
	}
}

func (namespaces) enter(n *Node, command []string) []string {
	if n == clients {
		return command
	}
	return append(words("nsenter", "--net=/run/netns/"+n.netns, "--"), command...)
}

func nft(at *Node, args ...string) []string {
	return namespaces{}.enter(at, append(words("nft"), args...))
}

func (namespaces) drop(at, from *Node, percent int) error {
	rule := words("add", "rule", "inet", nftTable, nftChain, "ip", "saddr", from.ip)
	if percent < cut {
		rule = append(rule, "numgen", "random", "mod", "100", "<", strconv.Itoa(percent))
	}
	return steps(nft(at, append(rule, "drop")...))
}

func (namespaces) dropPort(at, from *Node, field, port string) error {
	return steps(nft(at, "add", "rule", "inet", nftTable, nftChain, "ip", "saddr", from.ip, "tcp", field, port, "drop"))
}

func (namespaces) heal(nodes []*Node) error {
	var errs []error
	for _, n := range append([]*Node{clients}, nodes...) {
		errs = append(errs, steps(nft(n, "flush", "chain", "inet", nftTable, nftChain)))
	}
	return errors.Join(errs...)
}
