package errcode

// MaxClients is the refusal of a new connection, after which the server closes it.
const MaxClients Code = "max clients"

func init() { phrases[MaxClients] = begins("ERR max number") }
