// Package request has what the handlers of all APIs share: who sent a request (Context), what that client may do
// (Authorizer), what it is charged (Clock, Mutations), where a handler may block (Workers), and how an error becomes a
// code in the response (Error, CodeOf, AdminCode).
package request
