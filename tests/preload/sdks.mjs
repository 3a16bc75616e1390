// Buys one result as its vendor's documentation does, and prints it.  usage: sdks.mjs CLIENT PROMPT [CONTENT]

const [name, prompt, content = "a local picture"] = process.argv.slice(2);
const picture = new Blob([content], { type: "image/png" }), messages = [{ role: "user", content: prompt }];
const download = async (url) => (await fetch(url)).arrayBuffer();
const make = async (module, member = "default", ...options) => new (await import(module))[member](...options);

async function vercelImage(vendor, model, member = vendor, providerOptions = {}) {
  const { generateImage } = await import("ai"), provider = (await import(`@ai-sdk/${vendor}`))[member];
  return (await generateImage({ model: provider.image(model), prompt, providerOptions })).image.uint8Array;
}

async function vercelVideo(vendor, model) {
  const { experimental_generateVideo: generate } = await import("ai"), provider = (await import(`@ai-sdk/${vendor}`))[vendor];
  // The SDK's own download refuses the mock's reserved address.
  const fetchFile = async ({ url }) => ({ data: new Uint8Array(await download(url)), mediaType: "video/mp4" });
  return (await generate({ model: provider.video(model), prompt, poll: { intervalMs: 200 }, download: fetchFile })).video.uint8Array;
}

async function fal(model, input) {
  return (await (await import("@fal-ai/client")).fal.subscribe(model, { input, logs: true,
    onQueueUpdate: (update) => update.status === "COMPLETED" && update.logs.forEach(console.error) })).data.images[0].url;
}

async function replicate(input, wait) {
  const [file] = await (await make("replicate")).run("black-forest-labs/flux-schnell", { input, wait });
  return (await file.blob()).arrayBuffer();
}

async function speak(text) {
  const client = await make("@elevenlabs/elevenlabs-js", "ElevenLabsClient");
  return new Response(await client.textToSpeech.convert("JBFqnCBsd6RMkjVDRZzb",
    { text, modelId: "eleven_multilingual_v2", outputFormat: "mp3_44100_128" })).arrayBuffer();
}

const CLIP = "fal-ai/kling-video/v2.5-turbo/pro/image-to-video";
const VEO = "veo-3.1-fast-generate-preview";
const clients = {
  fal: async () => download(await fal("fal-ai/flux/dev", { prompt })),
  "fal-upload": async () => download(await fal(CLIP, { prompt, image_url: picture })),
  replicate: () => replicate({ prompt }),
  "replicate-upload": () => replicate({ prompt, image: picture }),
  async "replicate-text"() {
    const client = await make("replicate");
    const prediction = await client.predictions.create({ model: "black-forest-labs/flux-schnell", input: { prompt } });
    return String((await client.wait(prediction, { interval: 50 })).output);
  },
  elevenlabs: () => speak(prompt),
  async runway() {
    const task = await (await make("@runwayml/sdk")).imageToVideo.create({ model: "gen4_turbo", promptText: prompt,
      promptImage: "https://other.example/bunny.jpg", ratio: "1280:720" }).waitForTaskOutput();
    return download(task.output[0]);
  },
  async luma() {
    const { generations } = await make("lumaai"), { id } = await generations.create({ model: "ray-2", prompt });
    let state;
    do state = await generations.get(id); while (state.state !== "completed");
    return download(state.assets.video);
  },
  async google() {
    const { models } = await make("@google/genai", "GoogleGenAI", {});
    return (await models.generateContent({ model: "gemini-2.5-flash", contents: prompt })).text;
  },
  async mistral() {
    const { chat } = await make("@mistralai/mistralai", "Mistral", { apiKey: process.env.MISTRAL_API_KEY });
    return (await chat.complete({ model: "mistral-small-latest", messages })).choices[0].message.content;
  },
  async openai() {
    const { data } = await (await make("openai")).images.generate({ model: "gpt-image-2", prompt });
    return Buffer.from(data[0].b64_json, "base64");
  },
  async "openai-at-openrouter"() {
    const { chat } = await make("openai", "default",
      { baseURL: "https://openrouter.ai/api/v1", apiKey: process.env.OPENROUTER_API_KEY });
    return (await chat.completions.create({ model: "openai/gpt-4o", messages })).choices[0].message.content;
  },
  async kling() {
    const url = "https://api-beijing.klingai.com/v1/videos/text2video";
    const headers = { Authorization: `Bearer ${process.env.KLING_API_KEY}`, "Content-Type": "application/json" };
    const body = JSON.stringify({ model_name: "kling-v2-5-turbo", prompt, duration: "5" });
    let { data } = await (await fetch(url, { method: "POST", headers, body })).json();
    while (data.task_status !== "succeed") ({ data } = await (await fetch(`${url}/${data.task_id}`, { headers })).json());
    return download(data.task_result.videos[0].url);
  },
  "replicate-briefly": () => replicate({ prompt }, { mode: "block", timeout: 1 }),
  "vercel-replicate-briefly": () => vercelImage("replicate", "black-forest-labs/flux-schnell", "replicate",
    { replicate: { maxWaitTimeInSeconds: 1 } }),
  "vercel-bfl": () => vercelImage("black-forest-labs", "flux-2-pro", "blackForestLabs"),
  "vercel-fal-video": () => vercelVideo("fal", "fal-ai/veo3.1"),
  "vercel-veo": () => vercelVideo("google", VEO),
  "vercel-fal": () => vercelImage("fal", "fal-ai/flux/dev"),
  "vercel-replicate": () => vercelImage("replicate", "black-forest-labs/flux-schnell"),
  "vercel-openai": () => vercelImage("openai", "gpt-image-2"),
  async "vercel-google"() {
    const { google } = await import("@ai-sdk/google");
    return (await (await import("ai")).generateText({ model: google("gemini-2.5-flash"), prompt })).text;
  },
  async film() {
    const image = new Blob([await replicate({ prompt: `${prompt}-image` })], { type: "image/png" });
    const clip = await download(await fal(CLIP, { prompt: `${prompt}-clip`, image_url: image }));
    return new Blob([image, clip, await speak(`${prompt}-speech`)]).arrayBuffer();
  },
};

console.log(Buffer.from(await clients[name]()).toString());
