# Eight cases, each with a model as its grader.
prompts: ["Where does the {{animal}} live?"]
providers: ["openai:chat:gpt-4o-mini"]
defaultTest:
  options: {provider: "openai:chat:gpt-4o-mini"}
  assert: [{type: llm-rubric, value: "It names a place."}]
tests:
  - vars: {animal: [fox, owl, elk, bee, ant, yak, eel, cod]}
