package resp

import "github.com/redoubtdb/redoubt/internal/base/contract/clientuse"

// ProxyConnections describes the connections of "redoubt proxy", for the console.
func (s *Server) ProxyConnections() []clientuse.Proxy { return serverView{s}.SlotUse().Proxies }
