// Package api tests a client that oapi-codegen generates from a node's /openapi.json. The generated
// code is not in the repository, so run the tests with the script "run".
//
// It is a separate module, so that the client can use nothing of the product.
package api
