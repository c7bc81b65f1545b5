//go:build !linux

package sockio

import "net"

// DeliveryOf asks the kernel about the output of a connection.
func DeliveryOf(net.Conn) Delivery { return Delivery{} }
