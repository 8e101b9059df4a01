// Prints a name's addresses as Go's own resolver finds them, or the error.
package main

import (
	"fmt"
	"net"
	"os"
)

func main() {
	addresses, err := net.LookupHost(os.Args[1])
	if err != nil {
		fmt.Println("error:", err.(*net.DNSError).Err)
	}
	for _, address := range addresses {
		fmt.Println(address)
	}
}
