package server

import "errors"

// abandon runs clusterclient.OpAbandon on this node.
func (s *server) abandon(args []string) error {
	switch len(args) {
	case 1:
		return s.member.StopWaiting(args[0])
	case 2:
		cause, err := s.member.GiveWay(args[0], args[1])
		if err == nil {
			s.fail(cause)
		}
		return err
	}
	return errors.New("abandon takes the id of a cluster, and at one of its members the id of the recovered cluster")
}
