// Command exampleserver runs an in-memory cluster for the examples of package
// client, which must not import the server. It prints the endpoints on one line
// and exits when its standard input is closed.
package main

import (
	"fmt"
	"io"
	"log"
	"os"

	"github.com/treenode/treenode/client/clienttest"
)

func main() {
	first := clienttest.Start()
	fmt.Println(first.URL, first.Join().URL, first.Join().URL)
	if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
		log.Fatal(err)
	}
}
