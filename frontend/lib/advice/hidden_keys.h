/*
 * hidden_keys.h - keeps the API keys on the command line out of messages.
 */
#ifndef PAYONCE_CLI_HIDDEN_KEYS_H
#define PAYONCE_CLI_HIDDEN_KEYS_H

/*
 * Call it while the environment is still the user's, and before any fork whose
 * child may learn of a key.  False without memory.
 */
[[nodiscard]] bool hidden_keys_begin(void);
/* variable is the usual place of that key, or NULL. */
void hidden_keys_add(const char *key, const char *variable);
/*
 * As words_quote(), but with the user's variable in place of each key, or a
 * marked gap if no variable has it.  The caller frees.
 */
char *hidden_keys_quote(const char *word);

#endif
