package cluster

// clientAddr is where clients reach a node. See Config.RespAddr and Config.TLSPort.
type clientAddr struct {
	respAddr string
	tlsPort  int
}

// SetClientAddr replaces Config.RespAddr and Config.TLSPort. The node announces them to the other members soon after.
func (n *Node) SetClientAddr(respAddr string, tlsPort int) error {
	if respAddr != n.clientAddr().respAddr {
		if err := CheckAddress(respAddr); err != nil {
			return err
		}
	}
	n.changedAddr.Store(&clientAddr{respAddr, tlsPort})
	return nil
}

func (n *Node) clientAddr() clientAddr {
	if a := n.changedAddr.Load(); a != nil {
		return *a
	}
	return clientAddr{n.cfg.RespAddr, n.cfg.TLSPort}
}
