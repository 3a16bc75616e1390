// Portkey 1.15.2 appends to the headers of the response that fetch() returns.
// On Node.js 26 those are immutable, and each stream would end with a 500.
const original = globalThis.fetch;

globalThis.fetch = async (...request) => {
	const response = await original(...request);
	return new Response(response.body, response);
};
