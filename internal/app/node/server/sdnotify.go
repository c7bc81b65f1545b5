package server

// Messages in the format of sd_notify(3).
const (
	notifyReady    = "READY=1\nSTATUS=Serving clients"
	notifyDiskFull = "READY=1\nSTATUS=The disk is full: waiting for free space"
	notifyStopping = "STOPPING=1\nSTATUS=Transferring leadership and finishing requests"
)
