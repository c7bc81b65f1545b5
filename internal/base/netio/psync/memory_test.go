package psync

import "testing"

func TestDataBytes(t *testing.T) {
	info := "# Memory\r\nused_memory:1000\r\nused_memory_human:1K\r\nused_memory_startup:100\r\nmem_clients_normal:50\r\n"
	if got := DataBytes(info); got != 850 || DataBytes("ERR unknown command") != 0 {
		t.Errorf("%d bytes", got)
	}
}
