package broker

// EverythingAllowed is the default permissions of the tests.
var EverythingAllowed Authorizer = everythingAllowed{}
