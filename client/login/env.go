package login

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/treenode/treenode/client"
)

// Connect returns a client for the endpoints or, if there are none, for those in
// TREENODE_ENDPOINTS. As the command line does, it sends the token in TREENODE_TOKEN or in
// the file TREENODE_TOKEN_FILE, and trusts the CA in the file TREENODE_CACERT. All three
// are optional, and the files are read once. The options are applied last.
//
// Without any endpoint, Connect uses the stored login's endpoints and CA, and its token
// unless a variable gives one. The stored token is never sent to other endpoints. With
// that token, the client follows changes of the login, as that of [NewClient] does.
func Connect(endpoints []string, options ...client.Option) (*client.Client, error) {
	if len(endpoints) == 0 {
		endpoints = strings.Fields(strings.ReplaceAll(os.Getenv("TREENODE_ENDPOINTS"), ",", " "))
	}
	var fromEnv []client.Option
	token, err := tokenFromEnv()
	if err != nil {
		return nil, err
	}
	if token != "" {
		fromEnv = append(fromEnv, client.WithToken(token))
	}
	if len(endpoints) == 0 {
		return newStoredClient(token == "", append(fromEnv, options...))
	}
	if path := os.Getenv("TREENODE_CACERT"); path != "" {
		ca, err := readSetting("TREENODE_CACERT", path)
		if err != nil {
			return nil, err
		}
		config, err := Login{CA: ca}.TLSConfig()
		if err != nil {
			return nil, fmt.Errorf("TREENODE_CACERT: %w", err)
		}
		fromEnv = append(fromEnv, client.WithTLS(config))
	}
	return client.New(endpoints, append(fromEnv, options...)...)
}

func tokenFromEnv() (string, error) {
	token, path := os.Getenv("TREENODE_TOKEN"), os.Getenv("TREENODE_TOKEN_FILE")
	switch {
	case path == "":
		return token, nil
	case token != "":
		return "", errors.New("set only one of TREENODE_TOKEN and TREENODE_TOKEN_FILE")
	}
	return readSetting("TREENODE_TOKEN_FILE", path)
}

// readSetting returns the text of the file that a variable names. An empty file is an error, because the
// client would otherwise connect without a token, or trust the system's CAs.
func readSetting(variable, path string) (string, error) {
	content, err := os.ReadFile(path) //nolint:gosec // the user names the file
	if err != nil {
		return "", fmt.Errorf("%s: %w", variable, err)
	}
	text := strings.TrimSpace(string(content))
	if text == "" {
		return "", fmt.Errorf("%s: %s is empty", variable, path)
	}
	return text, nil
}
