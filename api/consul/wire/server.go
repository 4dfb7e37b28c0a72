package wire

// Server is a server of this region.
type Server struct {
	Name string
	// ID is a UUID that does not change.
	ID string
	// Address is the host, and Port the port, on which the other servers reach it.
	Address string
	Port    int
	// HTTP is the host and port of its HTTP listener. It is empty until the server has started once.
	HTTP                       string
	Alive, Leader, Voter, Self bool
}
