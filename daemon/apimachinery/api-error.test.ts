import t from 'tap';
import { ApiError, apiError, isApiError } from './api-error.ts';

t.test("an error of another bundle's copy of ApiError is recognized", async (t) => {
  const copiedPrototype = Object.create(Error.prototype, Object.getOwnPropertyDescriptors(ApiError.prototype));
  t.ok(isApiError(Object.setPrototypeOf(apiError('NotFound', 'gone'), copiedPrototype), 'NotFound'));
  t.notOk(isApiError(new Error('gone')));
});
